//! Finds the cause of a failed delivery in a status code (RFC 3463) and in words. Many servers send no code, or
//! a general one.

/// Phrases of other causes that servers combine with the codes and words of a dead address.
const MISTAKABLE: &str = "sender address rejected|sender verify|sender verification|sender rejected|sender unknown|\
    unknown sender|invalid sender|sender domain|domain of sender|mail from command|after mail from|\
    after pipelined mail from|from address|helo command|client host|spamhaus|address blacklisted|\
    too many recipients|over quota|disk space";

/// Phrases that say that an address or its domain is gone.
const DEAD: &str = "user unknown|unknown user|unknown recipient|recipient unknown|address unknown|\
    addressee unknown|unknown mailbox|mailbox unknown|unknown local|unknown or illegal|no such user|\
    no such recipient|no such mailbox|no such address|no such account|no such local|no such person|no such domain|\
    no mailbox|user not found|recipient not found|recipientnotfound|recipnotfound|mailbox not found|\
    address not found|account not found|invalid recipient|invalid mailbox|invalid user|not a valid mailbox|\
    user not exist|user doesn t have|not listed in domino|not listed in public|name is not recognized|\
    no longer on server|user has moved|account is disabled|account has been disabled|account disabled|\
    mailbox disabled|mailbox is disabled|disabled recipient|account is inactive|account is locked|\
    recipient account is blocked|mailbox is frozen|user suspended|host unknown|unknown host|\
    unrouteable address|unroutable address|find any host|null mx|no mx record|nxdomain|\
    indicated no smtp service|domain name not found|\
    ディレクトリには見つかりません|ディレクトリのリストにありません";

/// Phrases about the message, the sending server, or a state that passes.
const OTHER: &str = "spam|spamhaus|virus|content rejected|policy|policies|dmarc|dkim|spf|blocked|blacklist|\
    blacklisted|blocklist|block list|rbl|dnsbl|reputation|reverse|ptr|your ip|relay|relaying|authentication|\
    not authorized|not allowed|permission|quota|is full|mailbox full|storage|too large|too big|size|too many|\
    rate|loop|timed out|timeout|expired|too long|connection|temporary|temporarily|try again later|greylisted|\
    tls|starttls|filtered|pipe to|to connect|long time";

/// Phrases that mean a dead address if nothing points to another cause.
const PROBABLY_DEAD: &str = "mailbox unavailable|mailbox not available|recipient address rejected|\
    recipient rejected|not exist|doesn t exist|no valid recipients|invalid address|bad address|domain not found|\
    host not found|not accept mail|no longer active|no longer valid|no longer in use|deactivated|not our customer";

/// Why a delivery has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// The address does not exist or is disabled, or its domain receives no mail.
    Address,
    /// Anything else, such as the content or a full mailbox.
    Other,
    /// The text has neither a specific code nor known words.
    Unknown,
}

/// The words of a text in lower case, each between spaces. Addresses, host names and links are left out.
pub(super) struct Words(String);

impl Words {
    pub(super) fn of(text: &str) -> Self {
        let tokens = text.split(|one: char| one.is_whitespace() || "<>()[]:;,'\"".contains(one));
        let tokens = tokens.flat_map(|token| token.split("..."));
        let tokens = tokens.filter(|token| !token.trim_matches('.').contains(['@', '.']));
        let words = tokens.flat_map(|token| token.split(|one: char| !one.is_alphanumeric()));
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        Self(format!(" {} ", words.join(" ").to_lowercase()))
    }

    /// Returns whether one of the phrases, which are separated by `|`, occurs.
    pub(super) fn has(&self, phrases: &str) -> bool {
        phrases.split('|').any(|phrase| self.0.contains(&format!(" {phrase} ")))
    }

    /// Returns whether the text quotes the code of a negative SMTP reply.
    pub(super) fn has_reply_code(&self) -> bool {
        self.0.split(' ').any(|word| word.parse().is_ok_and(|code: u16| (400..600).contains(&code)))
    }
}

/// Returns whether a failure of this server's own delivery shows a dead address.
pub(crate) fn is_dead_address(status: &str, reply: &str) -> bool {
    cause(&format!("{status} {reply}")) == Cause::Address
}

pub(super) fn cause(text: &str) -> Cause {
    let words = Words::of(text);
    match status(text) {
        _ if words.has(MISTAKABLE) => Cause::Other,
        Some([5, 1, 1 | 2 | 3 | 6 | 10]) => Cause::Address,
        Some([_, 1, 7 | 8] | [_, 2, 2 | 3] | [_, 3, 4] | [_, 6, _] | [_, 7, 20..=999]) => Cause::Other,
        _ if words.has(DEAD) => Cause::Address,
        _ if words.has(OTHER) => Cause::Other,
        Some([5, 2, 1] | [5, 4, 4 | 310]) => Cause::Address,
        Some([4, ..] | [_, 3 | 7, _] | [_, 4, 7]) => Cause::Other,
        _ if words.has(PROBABLY_DEAD) => Cause::Address,
        None | Some([5, 1 | 5, 0]) => Cause::Unknown,
        Some(_) => Cause::Other,
    }
}

/// Returns the first status code that states a detail, or else the first that states a subject.
fn status(text: &str) -> Option<[u16; 3]> {
    let code = |token: &str| {
        let mut numbers = token.trim_matches('.').splitn(3, '.').map(|number| number.parse::<u16>().ok());
        Some([numbers.next()??, numbers.next()??, numbers.next()??])
    };
    let codes = text.split(|one: char| !one.is_ascii_alphanumeric() && one != '.').filter_map(code);
    codes.filter(|code| matches!(code, [4 | 5, 1..=7, _])).min_by_key(|[.., detail]| *detail == 0)
}
