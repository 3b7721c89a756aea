//! Builds deep and repetitive lines and JSON from a few octets, which mutation of text would never reach, and runs
//! their conversion on a small stack.

use serde_json::{Map, Value, json};
use sterna_gateway_calendar::library::cost::JSON_LEVELS;

/// A quarter of the stack of a server's thread. Without optimization, calcard's frames take much of it.
const STACK_OCTETS: usize = 512 << 10;
/// About the most text that is built from one input.
const BUILT_OCTETS: usize = 300_000;

/// What parsers escape, split at, or disagree about.
#[rustfmt::skip]
const PIECES: [&str; 24] = [
    "a", "a", "a:b", "0", "/0", "/19/a", "/", "~1", "~0", "~", "\\", "\\,", ",", ";", ";0", "\"", "^n", "\\n", "\u{1}", "é", " ",
    "convertedProperties/", "\"\r\nA:", "$serde_json::private::RawValue",
];

/// Runs `work` on a small stack. An overflow ends the process.
pub fn on_small_stack(work: impl FnOnce() + Send) {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_OCTETS).spawn_scoped(scope, work);
        thread.expect("a thread").join().expect("no panic");
    });
}

/// Panics if a result is deeper than an extension of an alert in an override can be.
pub fn assert_shallow(object: &Map<String, Value>) {
    fn levels(value: &Value) -> usize {
        let items = value.as_array().into_iter().flatten();
        1 + items.chain(value.as_object().into_iter().flat_map(Map::values)).map(levels).max().unwrap_or(0)
    }
    assert!(object.values().all(|value| levels(value) <= JSON_LEVELS + 4), "the result is too deep");
}

/// The words of a format, each list separated by spaces.
pub struct Words {
    /// The names of lines.
    pub lines: &'static str,
    /// The names of parameters.
    pub parameters: &'static str,
    /// The names of members in JSON.
    pub members: &'static str,
    /// Values in both forms.
    pub values: &'static str,
}

/// Takes each decision from the next octet of the input.
pub struct Builder<'a> {
    input: std::slice::Iter<'a, u8>,
    words: &'a Words,
    left_octets: usize,
}

impl<'a> Builder<'a> {
    /// Begins at the start of `input`. After its end, each decision is the simplest one.
    pub fn new(input: &'a [u8], words: &'a Words) -> Self {
        Self { input: input.iter(), words, left_octets: BUILT_OCTETS }
    }

    /// Returns a number below `end`.
    pub fn below(&mut self, end: usize) -> usize {
        self.input.next().map_or(0, |octet| usize::from(*octet) % end)
    }

    /// Returns one word of a list.
    pub fn word(&mut self, list: &'static str) -> &'static str {
        let index = self.below(list.split(' ').count());
        list.split(' ').nth(index).unwrap_or_default()
    }

    /// Returns how often to repeat something of this size: mostly once.
    fn count(&mut self, octets: usize) -> usize {
        let wanted: usize =
            [1, 2, 3, 14, 30, 99, 250, 1_000, 50_000].get(self.below(24)).copied().unwrap_or(1);
        let count = wanted.min(self.left_octets / 2 / (octets + 1)).max(1);
        self.left_octets = self.left_octets.saturating_sub((count - 1) * octets);
        count
    }

    /// Repeats a text, with a running number in the place of each `#`.
    pub fn repeated(&mut self, text: &str) -> String {
        match self.count(text.len()) {
            count if text.contains('#') => (0..count).map(|n| text.replace('#', &n.to_string())).collect(),
            count => text.repeat(count),
        }
    }

    fn text(&mut self, list: &'static str) -> String {
        let mut text = self.word(list).to_owned();
        for _ in 0..self.below(6).saturating_sub(3) {
            let piece = PIECES.get(self.below(PIECES.len() + 2)).copied().unwrap_or(",#");
            text += &self.repeated(piece);
        }
        text
    }

    /// Returns some content lines.
    pub fn lines(&mut self) -> String {
        (0..self.below(6)).map(|_| if self.below(5) == 4 { self.extensions() } else { self.line() }).collect()
    }

    fn line(&mut self) -> String {
        let mut line = self.text(self.words.lines);
        for _ in 0..self.below(4) {
            let quote = self.word(" \"");
            let name = self.text(self.words.parameters);
            let value = self.text(self.words.values);
            line += &self.repeated(&format!(";{name}={quote}{value}{quote}"));
        }
        let value = self.text(self.words.values);
        self.repeated(&format!("{line}:{value}\r\n"))
    }

    /// Returns `JSPROP` lines, each of which points into the value of the one before.
    fn extensions(&mut self) -> String {
        let name = self.text(self.words.members);
        let quote = self.word(" \"");
        let (open, close, token) = [("[", "]", "/0"), ("{\"a:b\":", "}", "/a:b")][self.below(2)];
        let levels = [0, 1, 2, 15, 30, 120, 2_000][self.below(7)];
        let value = format!("{}{}{}", open.repeat(levels), self.value(2), close.repeat(levels));
        let value = value.replace('\\', "\\\\");
        let count = self.count(name.len() + value.len() + 20 * levels + 20).min(100);
        (0..count)
            .map(|n| format!("JSPROP;JSPTR={quote}{name}{}{quote}:{value}\r\n", token.repeat(n * levels)))
            .collect()
    }

    fn value(&mut self, levels: usize) -> Value {
        match self.below(if levels == 0 { 3 } else { 7 }) {
            0 => Value::Bool(true),
            1 | 2 => self.text(self.words.values).into(),
            3 => (0..self.below(40)).fold(json!(1), |inner, _| Value::Array(vec![inner])),
            4 => {
                let item = self.value(levels - 1);
                let count = self.count(item.to_string().len() + 20);
                Value::Array(vec![item; count])
            }
            _ => {
                let mut object = Map::new();
                let value = self.value(levels - 1);
                self.add(&mut object, &value);
                object.into()
            }
        }
    }

    /// Adds copies of a value under new names.
    fn add(&mut self, object: &mut Map<String, Value>, value: &Value) {
        let name = self.text(self.words.members);
        for number in 1..self.count(name.len() + value.to_string().len() + 20) {
            object.insert(format!("{name}{number}"), value.clone());
        }
        object.insert(name, value.clone());
    }

    /// Returns one property of a valid sample, after some of its values have been replaced, extended or repeated.
    pub fn property(&mut self, sample: &str) -> Map<String, Value> {
        let sample: Map<String, Value> = serde_json::from_str(sample).expect("a valid sample");
        let index = self.below(sample.len());
        let (name, mut value) = sample.into_iter().nth(index).expect("a property");
        (0..self.below(4)).for_each(|_| self.change(&mut value));
        Map::from_iter([(name, value)])
    }

    fn change(&mut self, value: &mut Value) {
        match (self.below(5), value) {
            (0, Value::Object(object)) => {
                let new = self.value(3);
                self.add(object, &new);
            }
            (1, Value::Object(object)) => {
                let first = object.values().next().cloned().unwrap_or_default();
                self.add(object, &first);
            }
            (_, Value::Object(object)) => {
                let index = self.below(object.len().max(1));
                object.values_mut().skip(index).take(1).for_each(|inner| self.change(inner));
            }
            (0 | 1, Value::Array(items)) => items.iter_mut().take(1).for_each(|inner| self.change(inner)),
            (_, Value::Array(items)) => {
                let first = items.first().cloned().unwrap_or_default();
                items.resize(self.count(first.to_string().len() + 20), first);
            }
            (levels, value) => *value = self.value(levels / 3),
        }
    }
}
