//! Replaces all non-ASCII characters that an expression does not tell apart by one symbol, in the expression
//! and in the text. As an automaton over UTF-8, each `\w` takes tens of kilobytes; over symbols it takes a
//! few states.
//!
//! The library's DFA finds word boundaries only in ASCII. For an expression with such boundaries, the symbols
//! of word characters therefore stand between two [`MARK`]s, and that character gets a symbol too.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use regex_syntax::hir::{Capture, Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind, Look};

/// An ASCII word character.
const MARK: char = '_';
const FIRST_SYMBOL: char = '\u{80}';
/// Maximum of [`Alphabet::steps`]. `\w` and `.` together take about 2,500.
const STEPS: usize = 100_000;
/// Maximum number of classes that get marks. Each takes about a kilobyte until it is compiled.
const MARKED_CLASSES: usize = 4096;

/// The sets of characters in an expression, each with its symbols.
type Sets = BTreeMap<Vec<ClassUnicodeRange>, ClassUnicode>;

/// The symbols for one expression.
#[derive(Debug, Clone)]
pub(super) struct Alphabet {
    /// The first code point of each interval of characters, ascending.
    starts: Vec<u32>,
    /// The symbol of each interval.
    symbols: Vec<char>,
    /// The characters that symbols replace.
    replaced: ClassUnicode,
    /// The symbols that stand between marks.
    marked: ClassUnicode,
    has_marks: bool,
    /// Number of intervals in all sets. The time for building the alphabet follows it.
    pub(super) steps: usize,
}

impl Alphabet {
    /// Returns the alphabet, and the expression over it. Returns `None` if that takes too many steps.
    pub(super) fn reduce(expression: &Hir) -> Option<(Self, Hir)> {
        let mut alphabet = Self {
            starts: vec![0],
            symbols: Vec::new(),
            replaced: ClassUnicode::new([ClassUnicodeRange::new(FIRST_SYMBOL, char::MAX)]),
            marked: ClassUnicode::empty(),
            has_marks: expression.properties().look_set().contains_word(),
            steps: 0,
        };
        let mut words = Vec::new();
        if alphabet.has_marks {
            alphabet.replaced.union(&single(MARK));
            words = alphabet.replaced_in(&classes(&regex_syntax::parse(r"\w").ok()?).pop()?);
        }
        let mut sets = Sets::from([(words.clone(), ClassUnicode::empty())]);
        if alphabet.collect(expression, &mut sets) > MARKED_CLASSES && alphabet.has_marks {
            return None;
        }
        alphabet.assign_symbols(&mut sets)?;
        alphabet.marked = sets[&words].clone();
        let reduced = alphabet.rewrite(expression, &sets);
        Some((alphabet, reduced))
    }

    fn replaced_in(&self, class: &ClassUnicode) -> Vec<ClassUnicodeRange> {
        let mut common = self.replaced.clone();
        common.intersect(class);
        common.ranges().to_vec()
    }

    /// Adds the sets of the expression. Returns the number of its classes that need symbols.
    fn collect(&self, expression: &Hir, sets: &mut Sets) -> usize {
        let mut count = 0;
        for class in classes(expression) {
            let set = self.replaced_in(&class);
            count += usize::from(!set.is_empty());
            sets.insert(set, ClassUnicode::empty());
        }
        count + expression.kind().subs().iter().map(|inner| self.collect(inner, sets)).sum::<usize>()
    }

    /// Gives the same symbol to the intervals that are in the same sets.
    fn assign_symbols(&mut self, sets: &mut Sets) -> Option<()> {
        let ends = |range: &ClassUnicodeRange| [u32::from(range.start()), u32::from(range.end()) + 1];
        self.starts.extend(sets.keys().flatten().flat_map(ends));
        self.starts.sort_unstable();
        self.starts.dedup();
        self.starts.shrink_to_fit();
        self.steps = sets.keys().flatten().map(|range| self.intervals(range).len()).sum();
        if self.steps > STEPS {
            return None;
        }
        // A group of intervals is named after the last set that contains it, and its first interval there.
        let mut groups = vec![None; self.starts.len()];
        for (number, set) in sets.keys().enumerate() {
            let mut split = HashMap::new();
            for at in set.iter().flat_map(|range| self.intervals(range)) {
                groups[at] = *split.entry(groups[at]).or_insert(Some((number, at)));
            }
        }
        let mut unused = FIRST_SYMBOL..;
        let mut known = HashMap::new();
        let symbol = |group| *known.entry(group).or_insert_with(|| unused.next());
        self.symbols = groups.iter().map(symbol).collect::<Option<_>>()?;
        for (set, class) in sets {
            let symbols = set.iter().flat_map(|range| &self.symbols[self.intervals(range)]);
            // The union leaves the spare capacity of the long list behind.
            class.union(&ClassUnicode::new(symbols.map(|one| ClassUnicodeRange::new(*one, *one))));
        }
        Some(())
    }

    fn interval(&self, character: char) -> usize {
        self.starts.partition_point(|start| *start <= u32::from(character)) - 1
    }

    fn intervals(&self, range: &ClassUnicodeRange) -> Range<usize> {
        self.interval(range.start())..self.interval(range.end()) + 1
    }

    fn rewrite(&self, expression: &Hir, sets: &Sets) -> Hir {
        let rewrite = |inner: &Hir| self.rewrite(inner, sets);
        match expression.kind() {
            HirKind::Empty | HirKind::Literal(_) | HirKind::Class(_) => Hir::concat(
                classes(expression).into_iter().map(|one| self.rewrite_class(one, sets)).collect(),
            ),
            HirKind::Look(look) => Hir::look(match look {
                Look::WordUnicode => Look::WordAscii,
                Look::WordUnicodeNegate => Look::WordAsciiNegate,
                Look::WordStartUnicode => Look::WordStartAscii,
                Look::WordEndUnicode => Look::WordEndAscii,
                Look::WordStartHalfUnicode => Look::WordStartHalfAscii,
                Look::WordEndHalfUnicode => Look::WordEndHalfAscii,
                other => *other,
            }),
            HirKind::Repetition(repetition) => Hir::repetition(repetition.with(rewrite(&repetition.sub))),
            HirKind::Capture(Capture { index, sub, .. }) => {
                Hir::capture(Capture { index: *index, name: None, sub: Box::new(rewrite(sub)) })
            }
            HirKind::Concat(all) => Hir::concat(all.iter().map(rewrite).collect()),
            HirKind::Alternation(all) => Hir::alternation(all.iter().map(rewrite).collect()),
        }
    }

    fn rewrite_class(&self, mut plain: ClassUnicode, sets: &Sets) -> Hir {
        let mut marked = sets[&self.replaced_in(&plain)].clone();
        plain.difference(&self.replaced);
        plain.union(&marked);
        plain.difference(&self.marked);
        marked.intersect(&self.marked);
        let class = |class: &ClassUnicode| Hir::class(Class::Unicode(class.clone()));
        let with_marks = || Hir::concat(vec![class(&single(MARK)), class(&marked), class(&single(MARK))]);
        match (plain.ranges(), marked.ranges()) {
            (_, []) => class(&plain),
            ([], _) => with_marks(),
            _ => Hir::alternation(vec![class(&plain), with_marks()]),
        }
    }

    /// Returns the octets that stand for a character of the text.
    pub(super) fn encode<'b>(&self, character: char, buffer: &'b mut [u8; 6]) -> &'b [u8] {
        if character.is_ascii() && !(self.has_marks && character == MARK) {
            buffer[0] = character as u8;
            return &buffer[..1];
        }
        buffer.fill(MARK as u8);
        let octets = self.symbols[self.interval(character)].encode_utf8(&mut buffer[1..]).len();
        match self.has_marks && regex_syntax::is_word_character(character) {
            true => &buffer[..octets + 2],
            false => &buffer[1..=octets],
        }
    }

    pub(super) fn memory_octets(&self) -> usize {
        4 * (self.starts.capacity() + self.symbols.capacity()) + size_of_val(self.marked.ranges())
    }
}

fn single(character: char) -> ClassUnicode {
    ClassUnicode::new([ClassUnicodeRange::new(character, character)])
}

/// Returns a class for each character that a literal or a class matches in turn; none for other expressions.
fn classes(expression: &Hir) -> Vec<ClassUnicode> {
    match expression.kind() {
        HirKind::Literal(literal) => String::from_utf8_lossy(&literal.0).chars().map(single).collect(),
        HirKind::Class(Class::Unicode(class)) => vec![class.clone()],
        HirKind::Class(Class::Bytes(class)) => {
            vec![class.to_unicode_class().unwrap_or_else(ClassUnicode::empty)]
        }
        _ => Vec::new(),
    }
}
