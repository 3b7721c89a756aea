//! Compares the threading algorithms with the steps of RFC 5256, carried out one by one on small mailboxes.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn numbered_message(position: usize, sent: i64, id: Option<u64>, references: &[u64]) -> ThreadMessage {
    let uid = Uid::new(position as u32 + 1).expect("not 0");
    ThreadMessage { uid, sent, arrived: 0, subject: None, is_reply: false, id, references: references.into() }
}

/// Returns the threads in the notation of RFC 5256 §4.
fn written(messages: Vec<ThreadMessage>, algorithm: ThreadAlgorithm) -> String {
    let uids: Vec<Uid> = messages.iter().map(|message| message.uid).collect();
    let tree = ThreadTree::new(messages, algorithm);
    let text = |step| match step {
        ThreadStep::Open => "(".to_owned(),
        ThreadStep::Message(uid) => format!("{} ", uid.get()),
        ThreadStep::Close => ")".to_owned(),
    };
    ThreadWalk::new(&tree, &uids).map(text).collect::<String>().replace(" )", ")")
}

/// A node of the model: a message, or a dummy.
#[derive(Debug, Default, Clone)]
struct Node {
    message: Option<usize>,
    parent: Option<usize>,
    children: Vec<usize>,
}

/// The algorithm REFERENCES as the RFC describes it.
struct Model<'m> {
    messages: &'m [ThreadMessage],
    nodes: Vec<Node>,
}

impl Model<'_> {
    fn unlink(&mut self, node: usize) {
        if let Some(parent) = self.nodes[node].parent.take() {
            self.nodes[parent].children.retain(|child| *child != node);
        }
    }

    fn link(&mut self, parent: usize, child: usize) {
        let mut above = Some(parent);
        while let Some(node) = above {
            if node == child {
                return;
            }
            above = self.nodes[node].parent;
        }
        self.move_to(parent, child);
    }

    fn move_to(&mut self, parent: usize, child: usize) {
        self.unlink(child);
        self.nodes[child].parent = Some(parent);
        self.nodes[parent].children.push(child);
    }

    fn key(&self, node: usize) -> (i64, usize) {
        match self.nodes[node].message {
            Some(message) => (self.messages[message].sent, message),
            None => {
                self.nodes[node].children.iter().map(|child| self.key(*child)).min().expect("has children")
            }
        }
    }

    /// Returns the message that provides the subject of the thread.
    fn face(&self, node: usize) -> usize {
        let first = self.nodes[node].children.iter().copied().min_by_key(|child| self.key(*child));
        self.nodes[node].message.unwrap_or_else(|| self.face(first.expect("has children")))
    }

    fn is_dummy(&self, node: usize) -> bool {
        self.nodes[node].message.is_none()
    }

    fn is_reply(&self, node: usize) -> bool {
        self.nodes[node].message.is_some_and(|message| self.messages[message].is_reply)
    }

    fn build(&mut self) {
        let root = self.nodes.len();
        self.nodes.push(Node::default());
        let mut ids = BTreeMap::new();
        for (at, message) in self.messages.iter().enumerate() {
            if let Some(id) = message.id {
                ids.entry(id).or_insert(at);
            }
        }
        for (at, message) in self.messages.iter().enumerate() {
            let mut last = None;
            for id in &message.references {
                let node = *ids.entry(*id).or_insert_with(|| {
                    self.nodes.push(Node::default());
                    self.nodes.len() - 1
                });
                if let Some(last) = last
                    && self.nodes[node].parent.is_none()
                {
                    self.link(last, node);
                }
                last = Some(node);
            }
            self.unlink(at);
            if let Some(last) = last {
                self.link(last, at);
            }
        }
        for node in 0..self.nodes.len() {
            if node != root && self.nodes[node].parent.is_none() {
                self.move_to(root, node);
            }
        }
        self.prune(root, root);
        self.merge(root);
    }

    fn prune(&mut self, node: usize, root: usize) {
        for child in self.nodes[node].children.clone() {
            self.prune(child, root);
        }
        if node == root || !self.is_dummy(node) {
            return;
        }
        let parent = self.nodes[node].parent.expect("below the root");
        let children = self.nodes[node].children.clone();
        if parent != root || children.len() < 2 {
            children.into_iter().for_each(|child| self.move_to(parent, child));
            self.unlink(node);
        }
    }

    fn merge(&mut self, root: usize) {
        let mut threads = self.nodes[root].children.clone();
        threads.sort_by_key(|thread| self.key(*thread));
        let subjects: BTreeMap<usize, Option<u64>> =
            threads.iter().map(|thread| (*thread, self.messages[self.face(*thread)].subject)).collect();
        let mut table = BTreeMap::new();
        for thread in &threads {
            let Some(subject) = subjects[thread] else { continue };
            let known: usize = *table.entry(subject).or_insert(*thread);
            let better = self.is_dummy(*thread) || self.is_reply(known) && !self.is_reply(*thread);
            if !self.is_dummy(known) && better {
                table.insert(subject, *thread);
            }
        }
        for thread in threads {
            let Some(subject) = subjects[&thread] else { continue };
            let known = table[&subject];
            if known == thread || self.nodes[thread].parent != Some(root) {
                continue;
            }
            if self.is_dummy(known) && self.is_dummy(thread) {
                for child in self.nodes[thread].children.clone() {
                    self.move_to(known, child);
                }
                self.unlink(thread);
            } else if self.is_dummy(known) || self.is_reply(thread) && !self.is_reply(known) {
                self.move_to(known, thread);
            } else {
                self.nodes.push(Node::default());
                let dummy = self.nodes.len() - 1;
                self.move_to(root, dummy);
                self.move_to(dummy, known);
                self.move_to(dummy, thread);
                table.insert(subject, dummy);
            }
        }
    }

    fn text(&self, node: usize) -> String {
        let mut children = self.nodes[node].children.clone();
        children.sort_by_key(|child| self.key(*child));
        let number = self.nodes[node].message.map(|message| (message + 1).to_string());
        let below = match children.as_slice() {
            [only] if number.is_some() => Some(self.text(*only)),
            [] => None,
            several => Some(several.iter().map(|child| format!("({})", self.text(*child))).collect()),
        };
        number.into_iter().chain(below).collect::<Vec<_>>().join(" ")
    }
}

fn modelled(messages: &[ThreadMessage]) -> String {
    let nodes = (0..messages.len()).map(|at| Node { message: Some(at), ..Node::default() }).collect();
    let mut model = Model { messages, nodes };
    model.build();
    model.text(messages.len())
}

fn mailbox() -> impl Strategy<Value = Vec<ThreadMessage>> {
    let references = prop::collection::vec(0u64..9, 0..5);
    let message = (0i64..6, prop::option::of(0u64..9), references, prop::option::of(0u64..4), any::<bool>());
    prop::collection::vec(message, 0..9).prop_map(|messages| {
        let numbered = messages.into_iter().enumerate();
        numbered
            .map(|(at, (sent, id, references, subject, is_reply))| ThreadMessage {
                subject,
                is_reply,
                ..numbered_message(at, sent, id, &references)
            })
            .collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn threads_agree_with_steps_of_rfc_5256(messages in mailbox()) {
        prop_assert_eq!(written(messages.clone(), ThreadAlgorithm::References), modelled(&messages));
    }
}

#[test]
fn long_chains_are_threaded_quickly() {
    const MESSAGES: usize = 200_000;
    // In one mailbox each message replies to the previous message, and in the other to the next message.
    let forward = |at: usize| numbered_message(at, 0, Some(at as u64), &[at.wrapping_sub(1) as u64]);
    let backward = |at: usize| numbered_message(at, 0, Some(at as u64), &[at as u64 + 1]);
    for messages in [(0..MESSAGES).map(forward).collect::<Vec<_>>(), (0..MESSAGES).map(backward).collect()] {
        let text = written(messages.clone(), ThreadAlgorithm::References);
        assert_eq!(written(messages, ThreadAlgorithm::Refs).len(), text.len());
        assert_eq!(text.matches('(').count(), 1);
    }
}

#[test]
fn ordered_subject_has_two_levels() {
    let subjects = [Some(1), Some(2), None, Some(1), Some(1), Some(2), None];
    let dates = [5, 1, 7, 4, 3, 2, 0];
    let messages = subjects.iter().zip(dates).enumerate();
    let messages = messages.map(|(at, (subject, sent))| ThreadMessage {
        subject: *subject,
        ..numbered_message(at, sent, None, &[])
    });
    let text = written(messages.collect(), ThreadAlgorithm::OrderedSubject);
    assert_eq!(text, "(7 3)(2 6)(5 (4)(1))");
}
