//! Prints the figures as a table, and writes them to a JSON file.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a benchmark prints its figures")]

use std::fs;
use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use serde_json::{Value, json};

use crate::metrics::{Figure, Goal};
use crate::results::{BASELINE, BenchResults, CLUSTER, OWN, Spread};

/// Prints a progress message with the time since the start.
pub(crate) fn progress(began: Instant, text: &str) {
    eprintln!("[{:>4} s] {text}", began.elapsed().as_secs());
}

/// Prints a line of a group that has its own table.
pub(crate) fn line(text: &str) {
    println!("{text}");
}

/// Prints all figures that have results, then the failures.
pub(crate) fn print(book: &BenchResults) {
    println!("{:<68} {:<12}{:>34}  {:>8}  target", "figure", "server", "min / median / max", "ratio");
    for figure in book.figures() {
        for (place, server) in book.servers(figure.key).into_iter().enumerate() {
            let Some(spread) = book.spread(figure.key, server) else { continue };
            let title = if place == 0 { format!("{}, {}", figure.title, figure.unit) } else { String::new() };
            let verdict = match (server, place) {
                (OWN, _) | (CLUSTER, 0) => verdict(book, figure),
                (BASELINE, _) => format!("  {:>8}", times(book.ratio_to_baseline(figure))),
                _ => String::new(),
            };
            println!("{title:<68} {server:<12}{:>34}{verdict}{}", numbers(&spread), load(&spread));
        }
    }
    for (server, group, error) in &book.failures {
        println!("FAILED  {server}: {group}: {error}");
    }
}

fn numbers(spread: &Spread) -> String {
    format!("{} / {} / {}", number(spread.least), number(spread.median), number(spread.most))
}

/// Formats a value with two decimals below 10, with one below 100, and otherwise with none.
fn number(value: f64) -> String {
    match value.abs() {
        100.0.. => format!("{value:.0}"),
        10.0.. => format!("{value:.1}"),
        _ => format!("{value:.2}"),
    }
}

fn times(ratio: Option<f64>) -> String {
    ratio.map_or(String::new(), |ratio| format!("{ratio:.2}×"))
}

fn verdict(book: &BenchResults, figure: &Figure) -> String {
    let ratio = times(book.ratio(figure).map(|(ratio, _)| ratio));
    let reached = match book.is_reached(figure) {
        Some(true) => "reached",
        Some(false) => "MISSED",
        None if figure.goal == Goal::Stated => "",
        None => "no peer to compare with",
    };
    format!("  {ratio:>8}  {} {reached}", figure.goal_text())
}

fn load(spread: &Spread) -> String {
    spread.load.map_or(String::new(), |load| {
        format!("  (other programs {:.0} %, stolen {:.0} %)", load.others * 100.0, load.stolen * 100.0)
    })
}

/// Writes `about`, all figures and the failures to `path`.
pub(crate) fn write(book: &BenchResults, about: &Value, path: &Path) -> Result<()> {
    let figures: Vec<Value> = book.figures().filter_map(|figure| figure_value(book, figure)).collect();
    let failures: Vec<Value> = book
        .failures
        .iter()
        .map(|(server, rows, error)| json!({ "server": server, "rows": rows, "error": error }))
        .collect();
    let report = json!({ "about": about, "figures": figures, "failures": failures });
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    fs::write(path, serde_json::to_vec_pretty(&report)?)?;
    Ok(())
}

fn figure_value(book: &BenchResults, figure: &Figure) -> Option<Value> {
    let servers = book.servers(figure.key);
    let server_value = |server: &'static str| {
        let Spread { runs, least, median, most, load } = book.spread(figure.key, server)?;
        let value = json!({
            "min": least, "median": median, "max": most, "runs": runs, "share_used_by_others": load.map(|load| load.others), "share_stolen": load.map(|load| load.stolen),
        });
        Some((server.to_owned(), value))
    };
    let values: serde_json::Map<String, Value> =
        servers.iter().filter_map(|server| server_value(server)).collect();
    let (ratio, against) = book.ratio(figure).unzip();
    (!values.is_empty()).then(|| {
        json!({
            "figure": figure.key, "title": figure.title, "unit": figure.unit, "to_reach": figure.goal_text(),
            "servers": values, "ratio": ratio, "against": against, "reached": book.is_reached(figure),
            "ratio_to_baseline": book.ratio_to_baseline(figure),
        })
    })
}
