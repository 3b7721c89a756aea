//! Trains a model from examples, and sets its threshold from examples that were held out.
//!
//! The model is a support vector machine with squared hinge loss, trained by dual coordinate descent (Hsieh et
//! al. 2008). Each feature is scaled by how unevenly it occurs in the two classes (Wang and Manning 2012).

use std::cmp::Reverse;

use super::features::Features;
use super::labels::each_label_feature;
use super::languages::Languages;
use super::model::Model;
use super::sequences::{BODY, FEATURES};

/// Received good messages that a model needs. Fewer could not show a rate of false positives of 0.5 %.
pub const MIN_GOOD_EXAMPLES: usize = 200;
/// Junk messages that a model needs.
pub const MIN_JUNK_EXAMPLES: usize = 50;
/// Maximum examples of good mail, and of junk, that an account keeps and that a model learns from.
///
/// Past the limit: the oldest are dropped.
pub const CLASS_EXAMPLES: usize = 2000;

/// Number of parts that are held out in turn.
const FOLDS: u64 = 4;
/// Passes over the examples.
const EPOCHS: usize = 6;
/// Cost of an error, against the size of the weights.
const ERROR_COST: f32 = 3.0;
/// Age at which an example counts half, relative to the newest one.
const HALF_LIFE_DAYS: f32 = 365.0;
/// Share of the held-out good mail that may be above the threshold.
const HELD_OUT_ERRORS: f32 = 0.002;
/// Lowest threshold. Training puts junk at 1 and good mail at -1, so a message that resembles neither is near 0.
const MIN_THRESHOLD: f32 = 0.25;

/// What a message is an example of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// Good mail that was received.
    Good,
    /// Junk.
    Junk,
    /// Mail that a user has written. It is learned as good, but says nothing about the threshold.
    Sent,
}

/// A message to learn from.
#[derive(Debug, Clone)]
pub struct Example {
    /// Its features.
    pub features: Features,
    /// Its class.
    pub class: Class,
    /// A hash of its sender. The messages of one sender are held out together, so that the threshold suits
    /// senders that the model does not know.
    pub sender: u64,
    /// The day on which it was learned or received, counted from any fixed day.
    pub day: u32,
}

/// Numbers of examples.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Received good messages.
    pub good: usize,
    /// Junk messages.
    pub junk: usize,
}

impl Counts {
    /// Returns whether a model can be trained.
    pub fn are_enough(self) -> bool {
        self.good >= MIN_GOOD_EXAMPLES && self.junk >= MIN_JUNK_EXAMPLES
    }
}

/// Trains a model. Returns `None` if the examples are too few. The same examples give the same model.
pub fn train(examples: &[Example]) -> Option<Model> {
    let count = |class| examples.iter().filter(|example| example.class == class).count();
    if !(Counts { good: count(Class::Good), junk: count(Class::Junk) }).are_enough() {
        return None;
    }
    let mut held_out = Vec::new();
    for fold in 0..FOLDS {
        let (tested, learned): (Vec<_>, Vec<_>) = examples.iter().partition(|one| one.sender % FOLDS == fold);
        let weights = fit(&learned);
        let good = tested.iter().filter(|example| example.class == Class::Good);
        held_out.extend(good.map(|example| score(&weights, &example.features)));
    }
    held_out.sort_by(|one, other| other.total_cmp(one));
    let threshold = held_out[(held_out.len() as f32 * HELD_OUT_ERRORS) as usize].max(MIN_THRESHOLD);
    Some(Model::new(&fit(&examples.iter().collect::<Vec<_>>()), threshold, languages(examples)))
}

pub(crate) fn languages(examples: &[Example]) -> Languages {
    let mut newest_first: Vec<&Example> = examples.iter().collect();
    newest_first.sort_by_key(|example| Reverse(example.day));
    let bodies = |is_junk: bool| -> Vec<&[u16]> {
        let of_class = newest_first.iter().filter(|example| (example.class == Class::Junk) == is_junk);
        of_class.map(|example| &example.features.sections[BODY][..]).collect()
    };
    Languages::learn(&bodies(false), &bodies(true))
}

fn score(weights: &[f32], features: &Features) -> f32 {
    let sum = |features: &[u16]| features.iter().map(|feature| weights[usize::from(*feature)]).sum::<f32>();
    features.valued().map(|(features, value)| sum(features) * value).sum()
}

/// Returns the square of each feature's scale. The constants were tuned on the older half of the corpus.
fn squared_scales(examples: &[&Example]) -> Vec<f32> {
    let mut counts = vec![[1.0_f32; 2]; FEATURES];
    let mut totals = [FEATURES as f32; 2];
    for example in examples {
        let class = usize::from(example.class == Class::Junk);
        for feature in example.features.sections.iter().flatten() {
            counts[usize::from(*feature)][class] += 1.0;
            totals[class] += 1.0;
        }
    }
    let ratio = |[good, junk]: &[f32; 2]| (junk / totals[1] * totals[0] / good).ln();
    let mut scales: Vec<f32> = counts.iter().map(|counts| ratio(counts).abs().powf(1.5) + 0.3).collect();
    each_label_feature(|feature| scales[usize::from(feature)] = 0.0);
    scales
}

/// Returns the weights that separate the examples.
pub(crate) fn fit(examples: &[&Example]) -> Vec<f32> {
    let scales = squared_scales(examples);
    let newest = examples.iter().map(|example| example.day).max().unwrap_or(0);
    let describe = |example: &&Example| {
        let slack = 0.5 / ERROR_COST * ((newest - example.day) as f32 / HALF_LIFE_DAYS).min(4.0).exp2();
        let sum = |features: &[u16]| features.iter().map(|one| scales[usize::from(*one)]).sum::<f32>();
        let norm: f32 =
            example.features.valued().map(|(features, value)| sum(features) * value * value).sum();
        Dual { alpha: 0.0, slack, norm }
    };
    let mut duals: Vec<Dual> = examples.iter().map(describe).collect();
    let mut weights = vec![0.0; FEATURES];
    let mut order: Vec<usize> = (0..examples.len()).collect();
    for epoch in 0..EPOCHS {
        order.sort_by_cached_key(|at| scrambled((epoch * examples.len() + at) as u64));
        for at in &order {
            let Example { features, class, .. } = examples[*at];
            let dual = &mut duals[*at];
            let sign = if *class == Class::Junk { 1.0 } else { -1.0 };
            let gradient = sign * score(&weights, features) - 1.0 + dual.slack * dual.alpha;
            let step = (-gradient / (dual.norm + dual.slack)).max(-dual.alpha);
            dual.alpha += step;
            for (features, value) in features.valued().filter(|_| step != 0.0) {
                for feature in features.iter().map(|feature| usize::from(*feature)) {
                    weights[feature] += sign * step * value * scales[feature];
                }
            }
        }
    }
    weights
}

/// The state of one example in the dual problem.
struct Dual {
    alpha: f32,
    /// How cheap an error on this example is. It grows with age.
    slack: f32,
    /// The square of the example's length.
    norm: f32,
}

/// Maps numbers to a fixed order that looks random.
fn scrambled(number: u64) -> u64 {
    let mixed = number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}
