//! Mail in the shapes that Outlook, Google Calendar and Apple's calendars give to their messages. These are imitations.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// A zone under its name in Windows, with rules that begin in 1601.
const WINDOWS_ZONE: &str = "BEGIN:VTIMEZONE\nTZID:W. Europe Standard Time\n\
    BEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100\n\
    RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD\n\
    BEGIN:DAYLIGHT\nDTSTART:16010101T020000\nTZOFFSETFROM:+0100\nTZOFFSETTO:+0200\n\
    RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT\nEND:VTIMEZONE\n";

/// A message about one event.
#[derive(Clone, Copy)]
pub(super) struct Itip<'a> {
    pub(super) from: &'a str,
    pub(super) method: &'a str,
    pub(super) uid: &'a str,
    pub(super) sequence: u32,
    /// The further content lines, separated by LF.
    pub(super) lines: &'a str,
}

impl Itip<'_> {
    /// The calendar is the last alternative, in base64. A delegate stands in Sender.
    pub(super) fn outlook(self) -> String {
        let calendar = base64(&self.calendar("Microsoft Exchange Server 2010", WINDOWS_ZONE));
        self.mail(&format!(
            "Sender: Assistant <assistant@far.test>\nContent-Type: multipart/alternative; boundary=\"_000_\"\n\n\
             --_000_\nContent-Type: text/plain; charset=\"iso-8859-1\"\n\nMicrosoft Teams meeting\n\
             --_000_\nContent-Type: text/html; charset=\"iso-8859-1\"\n\n<p>Microsoft Teams meeting</p>\n\
             --_000_\nContent-Type: text/calendar; charset=\"utf-8\"; method={}\n\
             Content-Transfer-Encoding: base64\n\n{calendar}\n--_000_--",
            self.method
        ))
    }

    /// The calendar is an alternative, and also a file. The service stands in Sender.
    pub(super) fn google(self) -> String {
        let calendar = self.calendar("-//Google Inc//Google Calendar 70.9054//EN", "");
        self.mail(&format!(
            "Sender: Google Calendar <calendar-notification@service.test>\nAuto-Submitted: auto-generated\n\
             Content-Type: multipart/mixed; boundary=outer\n\n\
             --outer\nContent-Type: multipart/alternative; boundary=inner\n\n\
             --inner\nContent-Type: text/plain; charset=\"UTF-8\"; format=flowed; delsp=yes\n\nYou are invited.\n\
             --inner\nContent-Type: text/calendar; charset=\"UTF-8\"; method={}\n\n{calendar}\n--inner--\n\
             --outer\nContent-Type: application/ics; name=\"invite.ics\"\n\
             Content-Disposition: attachment; filename=\"invite.ics\"\nContent-Transfer-Encoding: base64\n\n{}\n--outer--",
            self.method,
            base64(&calendar)
        ))
    }

    /// The calendar is a file in quoted-printable, and only its content has the method.
    pub(super) fn apple(self) -> String {
        let calendar = self.calendar("-//Apple Inc.//macOS 15.0//EN", "").replace('=', "=3D");
        self.mail(&format!(
            "Content-Type: multipart/mixed; boundary=\"Apple-Mail=_1\"\n\n\
             --Apple-Mail=_1\nContent-Type: text/plain; charset=us-ascii\n\nYou are invited.\n\
             --Apple-Mail=_1\nContent-Disposition: attachment; filename=iCal-1.ics\n\
             Content-Type: text/calendar; x-unix-mode=0644; name=\"iCal-1.ics\"\n\
             Content-Transfer-Encoding: quoted-printable\n\n{calendar}\n--Apple-Mail=_1--"
        ))
    }

    fn calendar(self, product: &str, zones: &str) -> String {
        let Self { method, uid, sequence, lines, .. } = self;
        format!(
            "BEGIN:VCALENDAR\nMETHOD:{method}\nPRODID:{product}\nVERSION:2.0\n{zones}BEGIN:VEVENT\nUID:{uid}\n\
             SEQUENCE:{sequence}\nDTSTAMP:20260101T0000{sequence:02}Z\n{lines}\nEND:VEVENT\nEND:VCALENDAR\n"
        )
    }

    fn mail(self, rest: &str) -> String {
        let Self { from, method, uid, .. } = self;
        format!(
            "From: <{from}>\nTo: <ann@example.test>\nSubject: {method} {uid}\nMIME-Version: 1.0\n{rest}\n"
        )
        .replace('\n', "\r\n")
    }
}

fn base64(text: &str) -> String {
    let text = text.replace('\n', "\r\n");
    text.as_bytes().chunks(57).map(|line| STANDARD.encode(line)).collect::<Vec<_>>().join("\n")
}
