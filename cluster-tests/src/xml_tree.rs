//! Reads the XML that the server writes. Names lose their prefixes.

/// An element.
#[derive(Debug, Clone, Default)]
pub struct Node {
    /// The name without its prefix.
    pub name: String,
    /// The rest of the start tag, as it was written.
    pub attributes: String,
    /// The text directly in the element.
    pub text: String,
    /// The elements directly in the element.
    pub children: Vec<Node>,
}

impl Node {
    /// Parses a document. Returns `None` if it is not well-formed.
    pub fn parse(document: &str) -> Option<Self> {
        if document
            .chars()
            .any(|one| one < ' ' && !"\t\n\r".contains(one) || "\u{fffe}\u{ffff}".contains(one))
        {
            return None;
        }
        let local = |name: &str| name.rsplit(':').next().unwrap_or_default().to_owned();
        let mut open = vec![Self::default()];
        for piece in document.split('<').skip(1).filter(|piece| !piece.starts_with('?')) {
            let (tag, text) = piece.split_once('>')?;
            if !tag.starts_with('/') {
                let start = tag.trim_end_matches('/');
                let (name, attributes) = start.split_once(' ').unwrap_or((start, ""));
                open.push(Self { name: local(name), attributes: attributes.to_owned(), ..Self::default() });
            }
            if tag.starts_with('/') || tag.ends_with('/') {
                let node = open.pop()?;
                if tag.strip_prefix('/').is_some_and(|name| local(name) != node.name) {
                    return None;
                }
                open.last_mut()?.children.push(node);
            }
            open.last_mut()?.text += &unescape(text)?;
        }
        let [mut top] = <[Self; 1]>::try_from(open).ok()?;
        top.children.pop()
    }

    /// Returns the elements with this name at any depth, in the order of the document.
    pub fn all(&self, name: &str) -> Vec<&Self> {
        let mut found = Vec::new();
        for child in &self.children {
            found.extend((child.name == name).then_some(child));
            found.extend(child.all(name));
        }
        found
    }

    /// Returns whether there is an element with this name at any depth.
    pub fn has(&self, name: &str) -> bool {
        !self.all(name).is_empty()
    }

    /// Returns all text in the first element with this name, or an empty text.
    pub fn text_of(&self, name: &str) -> String {
        self.all(name).first().map(|node| node.all_text()).unwrap_or_default()
    }

    /// Returns the status code of the first `propstat` with this property.
    pub fn status_of(&self, property: &str) -> Option<u16> {
        let propstat = self.all("propstat").into_iter().find(|propstat| propstat.has(property))?;
        let status = propstat.children.iter().find(|child| child.name == "status")?;
        status.text.split(' ').nth(1)?.parse().ok()
    }

    fn all_text(&self) -> String {
        self.children.iter().fold(self.text.clone(), |text, child| text + &child.all_text())
    }
}

fn unescape(text: &str) -> Option<String> {
    // XML 1.0 §2.11: only a character reference keeps a CR.
    let text = text.replace("\r\n", "\n");
    let mut pieces = text.split('&');
    let mut plain = pieces.next()?.to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once(';')?;
        plain.push(match name {
            "lt" => '<',
            "gt" => '>',
            "amp" => '&',
            "quot" => '"',
            "apos" => '\'',
            number => char::from_u32(number.strip_prefix('#')?.parse().ok()?)?,
        });
        plain += rest;
    }
    Some(plain)
}
