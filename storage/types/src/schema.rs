//! Schemas of types that the admin API sends as strings.

/// Gives a type the JSON schema of a string with the given keywords, as in
/// `string_schema!(DomainName { "format": "idn-hostname" })`. The schema is inlined wherever the type is used.
#[macro_export]
macro_rules! string_schema {
    ($name:ident { $($keywords:tt)* }) => {
        impl $crate::schemars::JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> ::std::borrow::Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut $crate::schemars::SchemaGenerator) -> $crate::schemars::Schema {
                $crate::schemars::json_schema!({ "type": "string", $($keywords)* })
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use schemars::{SchemaGenerator, json_schema};

    use crate::{Address, DomainName, Timestamp};

    #[test]
    fn schemas_of_shared_types_are_inlined() {
        let mut generator = SchemaGenerator::default();
        let name = json_schema!({ "type": ["string", "null"], "format": "idn-hostname" });
        assert_eq!(generator.subschema_for::<Option<Option<DomainName>>>(), name);
        assert_eq!(generator.subschema_for::<Address>(), json_schema!({ "type": "string" }));
        assert_eq!(generator.subschema_for::<Timestamp>(), generator.subschema_for::<i64>());
        assert!(generator.definitions().is_empty());
    }
}
