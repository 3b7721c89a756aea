//! The attribute `#[boxed]`, which `sterna_storage_types` exports.
//!
//! Rust compiles an async function again in each crate that awaits it, with everything that it awaits in turn.
//! A function that returns a boxed future is compiled once, in its own crate. Each call then costs an allocation.
//!
//! The signatures avoid bounds such as `'a: 'call`, which `async_trait` gives to each method. Under such a bound
//! the compiler does not cache its proofs that types are `Send`, and a single function can take it seconds.

use proc_macro::TokenStream;
use quote::{ToTokens, quote};
use syn::visit_mut::{self, VisitMut};
use syn::{
    Attribute, Block, FnArg, ImplItem, Item, Lifetime, Pat, ReturnType, Signature, TraitItem, Type,
    Visibility, parse_macro_input, parse_quote,
};

/// Makes an async function return a boxed future that is `Send`. On an `impl` block, it does so for each `pub`
/// async function without type parameters; generic functions are compiled by their callers in any case. On a
/// trait and its implementations, it does so for each async function, so the trait can be used with `dyn`.
#[proc_macro_attribute]
pub fn boxed(_: TokenStream, item: TokenStream) -> TokenStream {
    let mut item = parse_macro_input!(item as Item);
    match &mut item {
        Item::Fn(function) if function.sig.asyncness.is_some() => {
            box_future(&mut function.attrs, &mut function.sig, Some(&mut function.block));
        }
        Item::Trait(definition) => {
            for member in &mut definition.items {
                if let TraitItem::Fn(function) = member
                    && function.sig.asyncness.is_some()
                {
                    box_future(&mut function.attrs, &mut function.sig, function.default.as_mut());
                }
            }
        }
        Item::Impl(block) => {
            let may_borrow = block.self_ty.to_token_stream().to_string().contains('<');
            for member in &mut block.items {
                if let ImplItem::Fn(function) = member
                    && (block.trait_.is_some() || matches!(function.vis, Visibility::Public(_)))
                    && function.sig.asyncness.is_some()
                    && !is_generic(&function.sig)
                {
                    box_future(&mut function.attrs, &mut function.sig, Some(&mut function.block));
                    if may_borrow && function.sig.receiver().is_some_and(|this| this.reference.is_none()) {
                        function.sig.generics.make_where_clause().predicates.push(parse_quote!(Self: 'call));
                    }
                }
            }
        }
        other => {
            let error =
                syn::Error::new_spanned(other, "expected an async function, a trait or an `impl` block");
            return error.into_compile_error().into();
        }
    }
    item.into_token_stream().into()
}

fn is_generic(signature: &Signature) -> bool {
    struct HasImplTrait(bool);
    impl VisitMut for HasImplTrait {
        fn visit_type_impl_trait_mut(&mut self, _: &mut syn::TypeImplTrait) {
            self.0 = true;
        }
    }
    let mut found = HasImplTrait(false);
    found.visit_signature_mut(&mut signature.clone());
    found.0 || signature.generics.lifetimes().count() < signature.generics.params.len()
}

/// Gives the future's lifetime to the elided lifetimes of an argument. Those behind a reference are left alone,
/// because they outlive the reference.
struct Borrows<'a>(&'a Lifetime);

impl VisitMut for Borrows<'_> {
    fn visit_type_mut(&mut self, argument: &mut Type) {
        match argument {
            Type::Reference(reference) => drop(reference.lifetime.get_or_insert_with(|| self.0.clone())),
            Type::BareFn(_) => {}
            _ => visit_mut::visit_type_mut(self, argument),
        }
    }

    fn visit_parenthesized_generic_arguments_mut(&mut self, _: &mut syn::ParenthesizedGenericArguments) {}

    fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
        if lifetime.ident == "_" {
            *lifetime = self.0.clone();
        }
    }
}

fn box_future(attributes: &mut Vec<Attribute>, signature: &mut Signature, body: Option<&mut Block>) {
    let call: Lifetime = parse_quote!('call);
    signature.asyncness = None;
    signature.generics.lifetimes_mut().for_each(|named| named.bounds.push(call.clone()));
    signature.generics.params.insert(0, parse_quote!(#call));

    // As in an async function, the future owns each argument whole, and drops them in reverse order.
    let mut moves = Vec::new();
    for (position, argument) in signature.inputs.iter_mut().enumerate() {
        match argument {
            FnArg::Receiver(receiver) => {
                if let Some((_, lifetime)) = &mut receiver.reference {
                    lifetime.get_or_insert_with(|| call.clone());
                }
                Borrows(&call).visit_type_mut(&mut receiver.ty);
                let this = receiver.self_token;
                moves.push(quote!(let _ = &#this;));
            }
            FnArg::Typed(typed) => {
                Borrows(&call).visit_type_mut(&mut typed.ty);
                let name = match &*typed.pat {
                    Pat::Ident(plain) => plain.ident.clone(),
                    _ => quote::format_ident!("argument{position}"),
                };
                let pattern = std::mem::replace(&mut *typed.pat, parse_quote!(#name));
                if !matches!(pattern, Pat::Ident(_)) {
                    moves.push(quote!(let mut #name = #name;));
                }
                moves.push(quote!(let #pattern = #name;));
            }
        }
    }

    let mut output: Type = match &signature.output {
        ReturnType::Default => parse_quote!(()),
        ReturnType::Type(_, output) => (**output).clone(),
    };
    Borrows(&call).visit_type_mut(&mut output);
    signature.output = parse_quote! {
        -> ::std::pin::Pin<::std::boxed::Box<dyn ::std::future::Future<Output = #output> + Send + #call>>
    };
    attributes.push(parse_quote!(#[allow(clippy::redundant_locals, clippy::type_complexity)]));
    let Some(body) = body else { return };
    let statements = std::mem::take(&mut body.stmts);
    let future = parse_quote! {
        ::std::boxed::Box::pin(async move {
            // Never taken. It tells the compiler the type that `return` and `?` convert to.
            if let Some(never) = None::<#output> {
                return never;
            }
            #(#moves)*
            #(#statements)*
        })
    };
    body.stmts.push(syn::Stmt::Expr(future, None));
    attributes.push(parse_quote!(#[inline(never)]));
}
