//! AND, OR and NOT over tests whose result may be unknown, because the data that they need is not loaded yet.

/// A condition made of tests of type `T`. Its methods are recursive, so the parser must limit its depth.
#[derive(Debug)]
pub enum Expression<T> {
    /// Holds if the test holds.
    Test(T),
    /// Holds if the inner expression does not.
    Not(Box<Self>),
    /// Holds if at least one expression holds; never if the list is empty.
    Any(Vec<Self>),
    /// Holds if every expression holds; always if the list is empty.
    All(Vec<Self>),
}

impl<T> Expression<T> {
    /// Returns the opposite condition.
    pub fn negated(self) -> Self {
        Self::Not(Box::new(self))
    }

    /// Returns whether the expression holds, or `None` if that depends on a test for which `test` returns
    /// `None`. Stops as soon as the result is known.
    pub fn evaluate(&self, test: &impl Fn(&T) -> Option<bool>) -> Option<bool> {
        let (list, decisive) = match self {
            Self::Test(one) => return test(one),
            Self::Not(inner) => return inner.evaluate(test).map(|holds| !holds),
            Self::Any(list) => (list, true),
            Self::All(list) => (list, false),
        };
        let mut result = Some(!decisive);
        for inner in list {
            match inner.evaluate(test) {
                Some(holds) if holds == decisive => return Some(decisive),
                Some(_) => {}
                None => result = None,
            }
        }
        result
    }

    /// Returns whether `wanted` is true for any of the tests.
    pub fn has_test(&self, wanted: &impl Fn(&T) -> bool) -> bool {
        match self {
            Self::Test(one) => wanted(one),
            Self::Not(inner) => inner.has_test(wanted),
            Self::Any(list) | Self::All(list) => list.iter().any(|inner| inner.has_test(wanted)),
        }
    }

    /// Returns the tests, from left to right.
    pub fn tests(&self) -> Vec<&T> {
        match self {
            Self::Test(one) => vec![one],
            Self::Not(inner) => inner.tests(),
            Self::Any(list) | Self::All(list) => list.iter().flat_map(Self::tests).collect(),
        }
    }

    /// Returns the number of tests and operators.
    pub(crate) fn count(&self) -> usize {
        1 + match self {
            Self::Test(_) => 0,
            Self::Not(inner) => inner.count(),
            Self::Any(list) | Self::All(list) => list.iter().map(Self::count).sum(),
        }
    }

    /// Converts the tests, from left to right.
    pub(crate) fn map<U>(self, convert: &mut impl FnMut(T) -> U) -> Expression<U> {
        let mut each = |list: Vec<Self>| {
            let mut converted = Vec::with_capacity(list.len());
            for inner in list {
                converted.push(inner.map(convert));
            }
            converted
        };
        match self {
            Self::Test(one) => Expression::Test(convert(one)),
            Self::Not(inner) => inner.map(convert).negated(),
            Self::Any(list) => Expression::Any(each(list)),
            Self::All(list) => Expression::All(each(list)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Expression::{All, Any, Test};

    #[test]
    fn search_skips_irrelevant_unknown_keys() {
        let result = |answer: &Option<bool>| *answer;
        assert_eq!(Any(vec![Test(Some(true)), Test(None)]).evaluate(&result), Some(true));
        assert_eq!(Any(vec![Test(None), Test(Some(true))]).evaluate(&result), Some(true));
        assert_eq!(Any(vec![Test(None), Test(Some(false))]).evaluate(&result), None);
        assert_eq!(All(vec![Test(None), Test(Some(false))]).evaluate(&result), Some(false));
        assert_eq!(All(vec![Test(None), Test(Some(true))]).evaluate(&result), None);
        assert_eq!(Test(None).negated().evaluate(&result), None);
        assert_eq!(Any(Vec::new()).negated().evaluate(&result), Some(true));
        assert_eq!(All(Vec::new()).evaluate(&result), Some(true));
    }
}
