//! Runs the operators of a content stream that place text (§9.3, §9.4), and ignores all others.

use std::collections::HashMap;
use std::rc::Rc;

use hayro_syntax::content::UntypedIter;
use hayro_syntax::object::{self, Dict, Object, Stream};
use hayro_syntax::page::Resources;

use super::encoding::text_string;
use super::font::Font;
use super::layout::{Layout, PlacedGlyph};

/// Maximum nesting of forms. It also ends forms that contain themselves.
const FORM_DEPTH: usize = 16;
/// Number of fonts from which the cache is emptied. Merged files have fonts of their own for each page.
const CACHED_FONTS: usize = 256;

/// A transformation matrix (§8.3.4).
#[derive(Clone, Copy)]
struct Matrix([f64; 6]);

impl Default for Matrix {
    fn default() -> Self {
        Self::translation(0.0, 0.0)
    }
}

impl Matrix {
    fn translation(x: f64, y: f64) -> Self {
        Self([1.0, 0.0, 0.0, 1.0, x, y])
    }

    fn then(self, Self(next): Self) -> Self {
        let [a, b, c, d, e, f] = self.0;
        let row = |x: f64, y: f64| [x * next[0] + y * next[2], x * next[1] + y * next[3]];
        let [[a, b], [c, d], [e, f]] = [row(a, b), row(c, d), row(e, f)];
        Self([a, b, c, d, e + next[4], f + next[5]])
    }
}

/// The graphics state, as far as it concerns text.
#[derive(Clone, Default)]
struct State<'a> {
    transformation: Matrix,
    text: Matrix,
    line: Matrix,
    font: Option<Rc<Font<'a>>>,
    size: f64,
    character_spacing: f64,
    word_spacing: f64,
    scaling: Option<f64>,
    leading: f64,
}

impl State<'_> {
    fn next_line(&mut self, x: f64, y: f64) {
        self.line = Matrix::translation(x, y).then(self.line);
        self.text = self.line;
    }

    /// Returns a step of one unit in the direction of writing, in text space.
    fn step(&self) -> [f64; 2] {
        if self.is_vertical() { [0.0, -1.0] } else { [self.scaling.unwrap_or(1.0), 0.0] }
    }

    fn is_vertical(&self) -> bool {
        self.font.as_ref().is_some_and(|font| font.is_vertical)
    }

    /// Moves past a glyph. Positive spacing moves to the right, or upwards in vertical writing (§9.4.4).
    fn advance(&mut self, width: f64, spacing: f64) {
        let distance = width * self.size + if self.is_vertical() { -spacing } else { spacing };
        let [x, y] = self.step();
        self.text = Matrix::translation(x * distance, y * distance).then(self.text);
    }

    /// Runs an operator whose operands are numbers.
    fn apply(&mut self, operator: &[u8], numbers: &[f64]) {
        match (operator, numbers) {
            (b"cm", &[a, b, c, d, e, f]) => {
                self.transformation = Matrix([a, b, c, d, e, f]).then(self.transformation)
            }
            (b"BT" | b"Tm", _) => {
                self.line = numbers.try_into().map(Matrix).unwrap_or_default();
                self.text = self.line;
            }
            (b"Td", &[x, y]) => self.next_line(x, y),
            (b"TD", &[x, y]) => {
                self.leading = -y;
                self.next_line(x, y);
            }
            (b"T*" | b"'", _) => self.next_line(0.0, -self.leading),
            (b"\"", &[word, character]) => {
                self.word_spacing = word;
                self.character_spacing = character;
                self.next_line(0.0, -self.leading);
            }
            (b"Tc", &[spacing]) => self.character_spacing = spacing,
            (b"Tw", &[spacing]) => self.word_spacing = spacing,
            (b"Tz", &[percent]) => self.scaling = Some(percent / 100.0),
            (b"TL", &[leading]) => self.leading = leading,
            (b"Tf", &[size]) => self.size = size,
            _ => {}
        }
    }
}

/// Marked content whose `ActualText` replaces the text of its glyphs (§14.9.4).
struct Replacement {
    text: String,
    /// Number of marked sequences that are open within it.
    depth: usize,
    /// Its first glyph, as wide as all of them.
    place: Option<PlacedGlyph>,
}

/// Reads the content streams of one file.
#[derive(Default)]
pub(super) struct ContentReader<'a> {
    pub(super) layout: Layout,
    /// The fonts, by the octets of their dictionaries.
    fonts: HashMap<&'a [u8], Rc<Font<'a>>>,
    state: State<'a>,
    replacement: Option<Replacement>,
}

impl<'a> ContentReader<'a> {
    /// Reads the content of a page, or the appearance of an annotation.
    pub(super) fn read(&mut self, content: &[u8], resources: &Resources<'a>) {
        self.state = State::default();
        self.run(content, resources, 0);
        self.end_replacement();
    }

    fn run(&mut self, content: &[u8], resources: &Resources<'a>, depth: usize) {
        let mut saved = Vec::new();
        let mut numbers = Vec::new();
        let mut instructions = UntypedIter::new(content);
        while let Some(instruction) = instructions.next() {
            let operator: &[u8] = instruction.operator;
            numbers.clear();
            let mut other = None;
            for operand in instruction.operands() {
                match operand {
                    Object::Number(number) => numbers.push(number.as_f64()),
                    _ => other = Some(operand),
                }
            }
            self.state.apply(operator, &numbers);
            match (operator, other) {
                (b"q", _) => saved.push(self.state.clone()),
                (b"Q", _) => self.state = saved.pop().unwrap_or_else(|| self.state.clone()),
                (b"Tf", Some(Object::Name(name))) => {
                    self.set_font(&resources.get_font(name).unwrap_or_else(Dict::empty))
                }
                (b"Tj" | b"'" | b"\"", Some(Object::String(string))) => self.show(string),
                (b"TJ", Some(Object::Array(list))) => {
                    list.filter_iter::<Object<'_>>().for_each(|entry| match entry {
                        Object::String(string) => self.show(&string),
                        Object::Number(back) => {
                            self.state.advance(0.0, -back.as_f64() / 1000.0 * self.state.size)
                        }
                        _ => {}
                    })
                }
                (b"Do", Some(Object::Name(name))) if depth < FORM_DEPTH => {
                    resources
                        .get_x_object(name)
                        .iter()
                        .for_each(|form| self.run_form(form, resources, depth));
                }
                (b"BDC" | b"BMC", properties) => self.begin_marked(properties),
                (b"EMC", _) => match &mut self.replacement {
                    Some(replacement) if replacement.depth > 0 => replacement.depth -= 1,
                    _ => self.end_replacement(),
                },
                _ => {}
            }
        }
    }

    fn run_form(&mut self, form: &Stream<'a>, outer: &Resources<'a>, depth: usize) {
        if form.dict().get::<object::Name<'_>>("Subtype").is_some_and(|subtype| &*subtype != b"Form") {
            return;
        }
        let Ok(content) = form.decoded() else { return };
        let saved = self.state.clone();
        self.state.transformation =
            form.dict().get("Matrix").map(Matrix).unwrap_or_default().then(saved.transformation);
        self.run(&content, &resources_of(form, outer), depth + 1);
        self.state = saved;
    }

    fn set_font(&mut self, font: &Dict<'a>) {
        if self.fonts.len() >= CACHED_FONTS {
            self.fonts.clear();
        }
        let font = self.fonts.entry(font.data()).or_insert_with(|| Rc::new(Font::new(font)));
        self.state.font = Some(Rc::clone(font));
    }

    fn show(&mut self, string: &[u8]) {
        let Some(font) = self.state.font.clone() else { return };
        for glyph in font.glyphs(string) {
            let state = &mut self.state;
            let Matrix([a, b, c, d, e, f]) = state.text.then(state.transformation);
            let [x, y] = state.step().map(|step| step * state.size);
            let step = [x * a + y * c, x * b + y * d];
            let length = step[0].hypot(step[1]).max(f64::MIN_POSITIVE);
            let spacing =
                state.character_spacing + if glyph.is_word_space { state.word_spacing } else { 0.0 };
            state.advance(glyph.width, spacing);
            let placed = PlacedGlyph {
                text: glyph.text,
                origin: [e, f],
                direction: step.map(|step| step / length),
                width: glyph.width * length,
                size: font.height * length,
            };
            match self.replacement.as_mut().map(|replacement| &mut replacement.place) {
                Some(Some(first)) => {
                    first.width = first.width.max(first.offset_of(&placed)[0] + placed.width)
                }
                Some(place) => *place = Some(placed),
                None => self.layout.push(placed),
            }
        }
    }

    fn begin_marked(&mut self, properties: Option<&Object<'_>>) {
        if let Some(replacement) = &mut self.replacement {
            replacement.depth += 1;
        } else if let Some(Object::Dict(properties)) = properties {
            let text = properties.get::<object::String<'_>>("ActualText");
            self.replacement =
                text.map(|text| Replacement { text: text_string(&text), depth: 0, place: None });
        }
    }

    fn end_replacement(&mut self) {
        if let Some(Replacement { text, place: Some(place), .. }) = self.replacement.take() {
            self.layout.push(PlacedGlyph { text, ..place });
        }
    }
}

/// Returns the resources of a form. Old files leave them to the page (§7.8.3).
pub(super) fn resources_of<'a>(form: &Stream<'a>, outer: &Resources<'a>) -> Resources<'a> {
    let mut resources = form.dict().get("Resources").map_or_else(|| outer.clone(), Resources::new);
    if resources.fonts.is_empty() {
        resources.fonts = outer.fonts.clone();
    }
    resources
}
