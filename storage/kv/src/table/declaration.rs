//! The macros that declare tables, presets of fates, and parts of keys.

/// Declares the tables of a file, each as a static [`Table`](super::Table), and lists them in the static `TABLES`.
///
/// ```text
/// tables! {
///     /// A browser session.
///     pub(crate) WEB_SESSIONS: WebSessionRecord {
///         key: [b"dw", account: AccountId, id: [u8; 16]],
///         database: Config, stripe: Subspace, owner: Account,
///         backup: Copied, migration: Copied, restore: Dropped("the user logs in again"), …
///     }
/// }
/// ```
///
/// The key is a prefix, followed by [parts](super::Part). Each part may be followed by fixed octets. If such octets
/// stand where another table has a part, `reserved: "reason",` after the key says why that part never has them. The
/// fates are written as in [`fates!`](crate::fates).
#[macro_export]
macro_rules! tables {
    ($(
        $(#[$doc:meta])*
        $visibility:vis $name:ident: $value:ty {
            key: [$prefix:literal $(, $part:ident: $type:ty $(, $suffix:literal)?)*],
            $(reserved: $reserved:literal,)?
            database: $database:ident, stripe: $stripe:ident $(($selector:expr))?, owner: $owner:ident,
            $($fates:tt)*
        }
    )+) => {
        $(
            $(#[$doc])*
            $visibility static $name: $crate::table::Table<($($type,)*), $value> =
                $crate::table::Table::new($crate::table::Schema {
                    name: stringify!($name),
                    file: file!(),
                    prefix: $prefix,
                    columns: &[$(
                        $crate::table::Column::new::<$type>(stringify!($part), stringify!($type))
                            $(.followed_by($suffix))?
                    ),*],
                    reserved: concat!($($reserved)?),
                    database: $crate::table::DatabaseKind::$database,
                    stripe: $crate::table::Stripe::$stripe $(($selector))?,
                    owner: $crate::table::OwnerKind::$owner,
                    fates: $crate::fates! { $($fates)* },
                    recode: $crate::table::Schema::recoder::<$value>(),
                    validate: $crate::table::Schema::validator::<$value>(),
                });
        )+

        /// The tables that this file declares.
        pub(crate) static TABLES: $crate::table::Tables = $crate::table::Tables::Declared(&[$($name.schema()),+]);
    };
}

/// Builds [`Fates`](super::Fates) from `operation: Variant,` or `operation: Variant(argument),` for each operation. A
/// last `..preset` gives the fates that are not named.
#[macro_export]
macro_rules! fates {
    ($($operation:ident: $fate:ident $(($argument:expr))?,)* $(..$preset:expr)?) => {
        $crate::table::Fates {
            $($operation: $crate::table::field::$operation::$fate $(($argument))?,)*
            $(..$preset)?
        }
    };
}

/// Makes a type a [`Part`](super::Part) of keys. `key_part!(NodeId(u64))` is for a wrapper of another part, and
/// `key_part!(Stage { Before, After })` for an enum, whose discriminant is stored as one octet.
#[macro_export]
macro_rules! key_part {
    ($name:ident($inner:ty) $(, $role:ident)?) => {
        impl $crate::table::Part for $name {
            type Given<'a> = Self;
            type Parsed = Self;
            const OCTETS: Option<usize> = <$inner as $crate::table::Part>::OCTETS;
            $(const ROLE: $crate::table::PartRole = $crate::table::PartRole::$role;)?

            #[inline]
            fn write(key: $crate::KeyWriter, value: Self) -> $crate::KeyWriter {
                <$inner as $crate::table::Part>::write(key, value.0)
            }

            fn read(key: &mut $crate::KeyReader<'_>) -> ::sterna_storage_types::Result<Self> {
                <$inner as $crate::table::Part>::read(key).map(Self)
            }
        }
    };
    ($name:ident { $($variant:ident),+ $(,)? }) => {
        impl $crate::table::Part for $name {
            type Given<'a> = Self;
            type Parsed = Self;
            const OCTETS: Option<usize> = Some(1);

            #[inline]
            fn write(key: $crate::KeyWriter, value: Self) -> $crate::KeyWriter {
                // The match does not compile if a variant is not listed.
                match value {
                    $(Self::$variant)|+ => key.u8(value as u8),
                }
            }

            fn read(key: &mut $crate::KeyReader<'_>) -> ::sterna_storage_types::Result<Self> {
                match key.u8()? {
                    $(octet if octet == Self::$variant as u8 => Ok(Self::$variant),)+
                    _ => Err(::sterna_storage_types::Error::Corrupt("unknown kind in a key".into())),
                }
            }
        }
    };
}

/// The types of the fields of `Fates`, under the names of those fields.
pub mod field {
    pub use crate::table::fate::{
        Backup as backup, Deletion as deletion, Export as export, Merge as merge, Migration as migration,
        Rename as rename, Restore as restore, Rotation as rotation, Undelete as undelete,
    };
}
