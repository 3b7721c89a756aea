//! Turns glyphs into words and lines, in the order in which they are drawn. Many files contain no spaces, so the
//! distances decide. They are multiples of the font size.

/// A wider gap separates words. Kerning stays below this, and spaces in tight lines above.
const WORD_GAP: f64 = 0.12;
/// The widest gap between the letters of a heading with letter spacing.
const LETTER_GAP: f64 = 0.4;
/// A glyph that is further from the baseline begins a line. Superscripts stay below this.
const LINE_DISTANCE: f64 = 0.6;
/// Accents that TeX draws above a letter as glyphs of their own.
const ACCENTS: [&str; 13] = ["`", "´", "¨", "ˆ", "˜", "¯", "˘", "˙", "˚", "˝", "ˇ", "¸", "˛"];

/// A glyph on the page.
pub(super) struct PlacedGlyph {
    pub(super) text: String,
    pub(super) origin: [f64; 2],
    /// The direction of writing, with the length 1.
    pub(super) direction: [f64; 2],
    pub(super) width: f64,
    pub(super) size: f64,
}

impl PlacedGlyph {
    /// Returns how far another glyph's origin is along this glyph's baseline, and how far from it.
    pub(super) fn offset_of(&self, other: &Self) -> [f64; 2] {
        let [x, y] = [0, 1].map(|axis| other.origin[axis] - self.origin[axis]);
        let [cosine, sine] = self.direction;
        [x * cosine + y * sine, (y * cosine - x * sine).abs()]
    }

    /// Returns the gap to a glyph on either side. It is negative if the two overlap.
    fn gap_to(&self, other: &Self) -> f64 {
        let [along, _] = self.offset_of(other);
        (along - self.width).max(-along - other.width) / self.size.max(other.size)
    }

    fn is_right_to_left(&self) -> bool {
        self.text.trim_end().ends_with(|character: char| {
            matches!(character, '\u{590}'..='\u{8ff}' | '\u{fb1d}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}')
                && !character.is_numeric()
        })
    }
}

/// Collects the lines of a page.
#[derive(Default)]
pub(super) struct Layout {
    lines: Vec<String>,
    line: Vec<PlacedGlyph>,
}

impl Layout {
    pub(super) fn push(&mut self, glyph: PlacedGlyph) {
        if let Some(last) = self.line.last() {
            let [along, across] = last.offset_of(&glyph);
            let overlaps = last.gap_to(&glyph) < -0.15;
            // Bold type may be drawn twice.
            let is_repeated = last.text == glyph.text && along.abs() < 0.2 * last.width;
            if across > LINE_DISTANCE * last.size.max(glyph.size) {
                self.end_line();
            } else if is_repeated || overlaps && ACCENTS.contains(&glyph.text.as_str()) {
                return;
            } else if overlaps && ACCENTS.contains(&last.text.as_str()) {
                self.line.pop();
            }
        }
        self.line.push(glyph);
    }

    /// Adds text that has no place on the page.
    pub(super) fn push_line(&mut self, text: String) {
        self.end_line();
        self.lines.push(text);
    }

    /// Returns the lines so far.
    pub(super) fn take_lines(&mut self) -> Vec<String> {
        self.end_line();
        std::mem::take(&mut self.lines)
    }

    fn end_line(&mut self) {
        let mut glyphs = std::mem::take(&mut self.line);
        let is_right_to_left = glyphs.iter().any(PlacedGlyph::is_right_to_left);
        if is_right_to_left {
            let [cosine, sine] = glyphs[0].direction;
            let position = |glyph: &PlacedGlyph| glyph.origin[0] * cosine + glyph.origin[1] * sine;
            glyphs.sort_by(|one, other| position(one).total_cmp(&position(other)));
        }
        let mut pieces = Vec::new();
        for word in words(&glyphs) {
            pieces.extend(word.iter().map(|glyph| (glyph.text.as_str(), glyph.is_right_to_left())));
            pieces.push((" ", false));
        }
        if is_right_to_left {
            to_reading_order(&mut pieces);
        }
        self.lines.push(pieces.into_iter().map(|(text, _)| text).collect());
    }
}

/// Divides a line at spaces and gaps. If all letters of a stretch stand apart, only wider gaps count.
fn words(line: &[PlacedGlyph]) -> impl Iterator<Item = &[PlacedGlyph]> {
    let unspaced = line.split(|glyph| glyph.text == " ");
    let stretches = unspaced.flat_map(|glyphs| glyphs.chunk_by(|one, next| one.gap_to(next) <= LETTER_GAP));
    stretches.flat_map(|glyphs| {
        let mut gaps: Vec<_> = glyphs.windows(2).map(|pair| pair[0].gap_to(&pair[1])).collect();
        gaps.sort_by(f64::total_cmp);
        let is_spaced = gaps.len() > 1 && gaps[0] > 0.02;
        let widest = WORD_GAP + if is_spaced { gaps[(gaps.len() - 1) / 2] } else { 0.0 };
        glyphs.chunk_by(move |one, next| one.gap_to(next) <= widest)
    })
}

/// Reverses a line with Hebrew or Arabic, except for the numbers and other words in it. The flag of a piece
/// says whether it is read from right to left.
fn to_reading_order(pieces: &mut [(&str, bool)]) {
    pieces.reverse();
    for run in pieces.split_mut(|(_, is_right_to_left)| *is_right_to_left) {
        let is_in_word = |(text, _): &(&str, bool)| text.starts_with(char::is_alphanumeric);
        if let Some((first, last)) = run.iter().position(is_in_word).zip(run.iter().rposition(is_in_word)) {
            run[first..=last].reverse();
        }
    }
}
