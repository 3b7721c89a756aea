//! Components, properties and parameters, and how to edit them. Names are stored in upper case, and are looked
//! up in any case.

use super::text::{escape, split, unescape};

/// What stands between `BEGIN:name` and `END:name`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Component {
    /// For example `VEVENT`.
    pub name: String,
    /// In the order of the text.
    pub properties: Vec<Property>,
    /// In the order of the text. They are written after the properties.
    pub components: Vec<Component>,
}

/// A content line: `group.NAME;PARAMETER=a,b:value`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Property {
    /// vCard's group, for example `item1`, in the case of the text.
    pub group: Option<String>,
    /// For example `DTSTART`.
    pub name: String,
    /// In the order of the text. A name can occur more than once.
    pub parameters: Vec<Parameter>,
    /// Unfolded, but still escaped: see [`Property::text`].
    pub value: String,
}

/// A parameter of a property.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Parameter {
    /// For example `TZID`.
    pub name: String,
    /// Without quotation marks, and decoded (RFC 6868). Empty for vCard 2.1's bare words, as in `TEL;HOME:`.
    pub values: Vec<String>,
}

impl Component {
    /// Returns an empty component.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_ascii_uppercase(), ..Self::default() }
    }

    /// Returns whether the component has this name.
    pub fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    /// Returns the first property of this name.
    pub fn property(&self, name: &str) -> Option<&Property> {
        self.properties.iter().find(|property| property.is(name))
    }

    /// Returns the first property of this name.
    pub fn property_mut(&mut self, name: &str) -> Option<&mut Property> {
        self.properties.iter_mut().find(|property| property.is(name))
    }

    /// Returns the properties of this name.
    pub fn all(&self, name: &str) -> impl Iterator<Item = &Property> {
        self.properties.iter().filter(move |property| property.is(name))
    }

    /// Returns the properties of this name.
    pub fn all_mut(&mut self, name: &str) -> impl Iterator<Item = &mut Property> {
        self.properties.iter_mut().filter(move |property| property.is(name))
    }

    /// Returns the value of the first property of this name, still escaped, without white space around it.
    pub fn value(&self, name: &str) -> Option<&str> {
        self.property(name).map(|property| property.value.trim())
    }

    /// Returns whether the first property of this name has this value, in any case.
    pub fn has_value(&self, name: &str, value: &str) -> bool {
        self.value(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
    }

    /// Returns the text of the first property of this name.
    pub fn text(&self, name: &str) -> Option<String> {
        self.property(name).map(Property::text)
    }

    /// Appends a property.
    pub fn push(&mut self, property: Property) {
        self.properties.push(property);
    }

    /// Appends a property, and returns the component.
    #[must_use]
    pub fn with(mut self, property: Property) -> Self {
        self.push(property);
        self
    }

    /// Replaces all properties of its name with `property`, at the place of the first.
    pub fn set(&mut self, property: Property) {
        let place = self.properties.iter().position(|old| old.is(&property.name));
        self.remove(&property.name);
        self.properties.insert(place.unwrap_or(self.properties.len()), property);
    }

    /// Removes the properties of this name, and returns whether there was one.
    pub fn remove(&mut self, name: &str) -> bool {
        let before = self.properties.len();
        self.properties.retain(|property| !property.is(name));
        self.properties.len() < before
    }

    /// Returns the components of this name that are directly inside.
    pub fn children(&self, name: &str) -> impl Iterator<Item = &Component> {
        self.components.iter().filter(move |component| component.is(name))
    }

    /// Returns the components of this name that are directly inside.
    pub fn children_mut(&mut self, name: &str) -> impl Iterator<Item = &mut Component> {
        self.components.iter_mut().filter(move |component| component.is(name))
    }

    /// Removes the components of this name that are directly inside.
    pub fn remove_children(&mut self, name: &str) {
        self.components.retain(|component| !component.is(name));
    }
}

impl Property {
    /// Returns a property with a value that needs no escaping, or has it: a date, a URI, a rule.
    pub fn new(name: &str, value: impl Into<String>) -> Self {
        Self { name: name.to_ascii_uppercase(), value: value.into(), ..Self::default() }
    }

    /// Returns a property of the type TEXT.
    pub fn from_text(name: &str, text: &str) -> Self {
        Self::new(name, escape(text))
    }

    /// Returns a property with several texts: `separator` is `,` for a list, and `;` for a structure.
    pub fn from_texts(name: &str, texts: &[impl AsRef<str>], separator: char) -> Self {
        let values: Vec<String> = texts.iter().map(|text| escape(text.as_ref())).collect();
        Self::new(name, values.join(&separator.to_string()))
    }

    /// Returns whether the property has this name.
    pub fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    /// Returns the value as text.
    pub fn text(&self) -> String {
        unescape(&self.value)
    }

    /// Returns the texts of a list (`,`) or of a structure (`;`).
    pub fn texts(&self, separator: char) -> impl Iterator<Item = String> {
        split(&self.value, separator).map(unescape)
    }

    /// Replaces the value with a text, and keeps the parameters.
    pub fn set_text(&mut self, text: &str) {
        self.value = escape(text);
    }

    /// Returns the first value of the parameters of this name.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        let mut named = self.parameters.iter().filter(|parameter| parameter.is(name));
        named.find_map(|parameter| parameter.values.first()).map(String::as_str)
    }

    /// Returns all values of the parameters of this name.
    pub fn parameter_values(&self, name: &str) -> impl Iterator<Item = &str> {
        let named = self.parameters.iter().filter(move |parameter| parameter.is(name));
        named.flat_map(|parameter| &parameter.values).map(String::as_str)
    }

    /// Returns whether a parameter of this name has this value, in any case.
    pub fn has_parameter(&self, name: &str, value: &str) -> bool {
        self.parameter_values(name).any(|found| found.eq_ignore_ascii_case(value))
    }

    /// Replaces all parameters of this name with one, at the place of the first.
    pub fn set_parameter(&mut self, name: &str, value: impl Into<String>) {
        self.set_parameter_values(name, vec![value.into()]);
    }

    /// Replaces all parameters of this name with one, at the place of the first. Without values, removes them.
    pub fn set_parameter_values(&mut self, name: &str, values: Vec<String>) {
        let place = self.parameters.iter().position(|old| old.is(name));
        self.remove_parameter(name);
        if !values.is_empty() {
            let parameter = Parameter { name: name.to_ascii_uppercase(), values };
            self.parameters.insert(place.unwrap_or(self.parameters.len()), parameter);
        }
    }

    /// Sets a parameter, and returns the property.
    #[must_use]
    pub fn with_parameter(mut self, name: &str, value: impl Into<String>) -> Self {
        self.set_parameter(name, value);
        self
    }

    /// Removes the parameters of this name, and returns whether there was one.
    pub fn remove_parameter(&mut self, name: &str) -> bool {
        let before = self.parameters.len();
        self.parameters.retain(|parameter| !parameter.is(name));
        self.parameters.len() < before
    }
}

impl Parameter {
    /// Returns whether the parameter has this name.
    pub fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }
}
