//! The operators of a filter, for objects that are compared in memory (RFC 8620 §5.5).

use serde_json::Value;
use sterna_node_mailbox::query::Expression;

use super::error::{MethodError, MethodResult};
use super::error_type::ErrorType;

/// Maximum nesting depth of such a filter.
const FILTER_LEVELS: usize = 16;
/// Maximum operators and conditions in such a filter. Each is evaluated for each object.
const FILTER_NODES: usize = 200;

/// A filter whose conditions have the type `C`.
pub(crate) struct Filter<C>(Expression<C>);

pub(crate) fn unsupported() -> MethodError {
    MethodError::new(ErrorType::UnsupportedFilter)
}

/// Returns the error for a condition whose value has the wrong type.
pub(crate) fn wrong_type(name: &str) -> MethodError {
    MethodError::invalid(format!("the value of {name} is not valid"))
}

impl<C> Filter<C> {
    /// Reads a filter. `condition` reads one member of a FilterCondition.
    pub(crate) fn parse(
        filter: Option<&Value>,
        condition: fn(&str, &Value) -> MethodResult<C>,
    ) -> MethodResult<Self> {
        match filter {
            None | Some(Value::Null) => Ok(Self(Expression::All(Vec::new()))),
            Some(filter) => Self::parse_at(filter, condition, 0, &mut 0).map(Self),
        }
    }

    fn parse_at(
        filter: &Value,
        condition: fn(&str, &Value) -> MethodResult<C>,
        level: usize,
        nodes: &mut usize,
    ) -> MethodResult<Expression<C>> {
        *nodes += 1;
        if level >= FILTER_LEVELS || *nodes > FILTER_NODES {
            return Err(unsupported());
        }
        let members = filter.as_object().ok_or_else(|| wrong_type("filter"))?;
        let Some(operator) = members.get("operator") else {
            let conditions = members.iter().map(|(name, value)| condition(name, value).map(Expression::Test));
            return conditions.collect::<MethodResult<_>>().map(Expression::All);
        };
        let operands = filter["conditions"].as_array().ok_or_else(|| wrong_type("conditions"))?;
        let operands = operands.iter().map(|operand| Self::parse_at(operand, condition, level + 1, nodes));
        let operands = operands.collect::<MethodResult<_>>()?;
        match operator.as_str() {
            Some("AND") => Ok(Expression::All(operands)),
            Some("OR") => Ok(Expression::Any(operands)),
            Some("NOT") => Ok(Expression::Any(operands).negated()),
            _ => Err(wrong_type("operator")),
        }
    }

    /// Returns whether an object matches, given a function that tests it against one condition.
    pub(crate) fn matches(&self, test: &impl Fn(&C) -> bool) -> bool {
        self.0.evaluate(&|condition| Some(test(condition))) == Some(true)
    }

    /// Returns all conditions.
    pub(crate) fn conditions(&self) -> Vec<&C> {
        self.0.tests()
    }
}
