//! The attributes that are kept (RFC 7643 §4). Others, such as postal addresses and passwords, are accepted
//! and dropped, because providers send them by default.

/// The type of an attribute.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Type {
    /// A text that is compared without case.
    Text,
    /// A text that is compared with case.
    ExactText,
    Boolean,
    /// The URI of a user.
    Reference,
    /// An object with these sub-attributes.
    Complex(&'static [Attribute]),
    /// A list of such objects.
    List(&'static [Attribute]),
}

/// An attribute or a sub-attribute.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Attribute {
    pub(crate) name: &'static str,
    pub(crate) kind: Type,
    pub(crate) description: &'static str,
}

const fn attribute(name: &'static str, kind: Type, description: &'static str) -> Attribute {
    Attribute { name, kind, description }
}

const fn text(name: &'static str, description: &'static str) -> Attribute {
    attribute(name, Type::Text, description)
}

impl Attribute {
    /// Returns whether it is only for the company's address book. An invalid value of such an attribute is dropped,
    /// so that it does not hold up the rest of a request, such as a suspension.
    pub(crate) fn is_detail(&self) -> bool {
        [TITLE, PHONE_NUMBERS, ENTERPRISE_EXTENSION].contains(&self.name)
    }

    pub(crate) fn sub_attributes(&self) -> &'static [Attribute] {
        match self.kind {
            Type::Complex(subs) | Type::List(subs) => subs,
            _ => &[],
        }
    }
}

/// Finds an attribute. Names have no case (RFC 7643 §2.1).
pub(crate) fn find(attributes: &'static [Attribute], name: &str) -> Option<&'static Attribute> {
    attributes.iter().find(|attribute| attribute.name.eq_ignore_ascii_case(name))
}

/// A type of resources.
#[derive(Debug)]
pub struct ResourceType {
    /// `User` or `Group`.
    pub name: &'static str,
    /// The last segment of its URL.
    pub endpoint: &'static str,
    /// The attribute that each resource must have, with a value that no other has.
    pub unique: &'static str,
    pub(crate) schema: &'static str,
    /// An extension is a complex attribute whose name is its URI.
    pub(crate) attributes: &'static [Attribute],
}

impl ResourceType {
    pub(crate) fn extension(&self) -> Option<&'static Attribute> {
        self.attributes.iter().find(|attribute| attribute.name.starts_with("urn:"))
    }
}

/// The extension that gives a group an address.
pub const GROUP_EXTENSION: &str = "urn:ietf:params:scim:schemas:extension:sterna:2.0:Group";

/// The extension of users for employees (RFC 7643 §4.3).
pub const ENTERPRISE_EXTENSION: &str = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User";

/// The job title of a user.
pub const TITLE: &str = "title";
pub(crate) const PHONE_NUMBERS: &str = "phoneNumbers";
pub(crate) const EXTERNAL_ID: &str = "externalId";
pub(crate) const MEMBERS: &str = "members";

const NAME: &[Attribute] = &[
    text("formatted", "The whole name"),
    text("familyName", "The family name"),
    text("givenName", "The given name"),
    text("middleName", "The middle name"),
    text("honorificPrefix", "A title before the name"),
    text("honorificSuffix", "A title after the name"),
];

const EMAIL: &[Attribute] = &[
    text("value", "The address"),
    text("display", "The address for display"),
    text("type", "Its use, such as work"),
    attribute("primary", Type::Boolean, "Whether it is the address of the account"),
];

const PHONE_NUMBER: &[Attribute] = &[
    text("value", "The number"),
    text("display", "The number for display"),
    text("type", "Its use, such as work or mobile"),
    attribute("primary", Type::Boolean, "Whether it is the preferred number"),
];

const MEMBER: &[Attribute] = &[
    attribute("value", Type::ExactText, "The id of a user"),
    attribute("$ref", Type::Reference, "The URI of that user"),
];

/// Users.
pub static USER: ResourceType = ResourceType {
    name: "User",
    endpoint: "Users",
    unique: "userName",
    schema: "urn:ietf:params:scim:schemas:core:2.0:User",
    attributes: &[
        attribute(EXTERNAL_ID, Type::ExactText, "The provider's id"),
        text("userName", "The user's name at the provider; the address, unless emails has one"),
        attribute("name", Type::Complex(NAME), "The name of the account, unless there is a displayName"),
        text("displayName", "The name of the account"),
        attribute("active", Type::Boolean, "Whether the account may log in"),
        attribute("emails", Type::List(EMAIL), "The address of the account, and its aliases"),
        attribute(PHONE_NUMBERS, Type::List(PHONE_NUMBER), "The numbers in the company's address book"),
        text(TITLE, "The job title in the company's address book"),
        attribute(
            ENTERPRISE_EXTENSION,
            Type::Complex(&[text("department", "The department in the company's address book")]),
            "An employee",
        ),
    ],
};

/// Groups.
pub static GROUP: ResourceType = ResourceType {
    name: "Group",
    endpoint: "Groups",
    unique: "displayName",
    schema: "urn:ietf:params:scim:schemas:core:2.0:Group",
    attributes: &[
        attribute(EXTERNAL_ID, Type::ExactText, "The provider's id"),
        text("displayName", "The name of the group; also its address, if it is one"),
        attribute(MEMBERS, Type::List(MEMBER), "The users in the group"),
        attribute(
            GROUP_EXTENSION,
            Type::Complex(&[text("email", "The address at which the members get mail")]),
            "A group that receives mail",
        ),
    ],
};
