//! The changes of the gap that a merge never applies are named in its report.

use super::merge_directory::{begin_gap, merge, take_over};
use super::pair::Places;

#[test]
fn report_names_node_removed_in_gap() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    begin_gap(&mut north);
    south.cli(&["cluster", "remove", "--yes", "2"]);
    take_over(&mut south, &mut north);
    let shown = merge(&north, &south);
    assert!(shown.contains("node 2: removed from the cluster"), "{shown}");
}
