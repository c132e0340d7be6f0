//! Generates `GET /openapi.json` from a table of routes, so that the router and its OpenAPI document cannot differ.

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use serde_json::{Value, json};
use utoipa::PartialSchema as _;
use utoipa::openapi::path::{Operation, ParameterBuilder, ParameterIn};
use utoipa::openapi::tag::TagBuilder;
use utoipa::openapi::{
    Content, Info, License, ObjectBuilder, OpenApi, Paths, Ref, RefOr, Required, Response, ResponseBuilder, Type,
};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::problem;

const PROBLEM: &str = "Problem";

/// Creates an empty route table with the API's title, description and `(name, description)` tags.
#[must_use]
pub fn api<S: Clone + Send + Sync + 'static>(
    title: &str,
    description: &str,
    tags: &[(&str, &str)],
) -> OpenApiRouter<S> {
    let mut info = Info::new(title, "1");
    info.description = Some(format!(
        "{description} Any request gets 403 if it comes from another site's page, or if its host is neither an IP \
         address nor localhost."
    ));
    let mut license = License::new(env!("CARGO_PKG_LICENSE"));
    license.identifier = Some(license.name.clone());
    info.license = Some(license);
    let mut document = OpenApi::new(info, Paths::new());
    let tags = [("server", "The server itself.")].into_iter().chain(tags.iter().copied());
    document.tags =
        Some(tags.map(|(name, text)| TagBuilder::new().name(name).description(Some(text)).build()).collect());
    OpenApiRouter::with_openapi(document)
}

/// Adds `GET /openapi.json` and returns the router and its document. Undeclared path parameters default to strings.
pub fn finish<S: Clone + Send + Sync + 'static>(routes: OpenApiRouter<S>) -> (Router<S>, Value) {
    let (router, mut document) = routes.split_for_parts();
    let (own_router, own) = OpenApiRouter::default().routes(routes!(openapi)).split_for_parts();
    document.merge(own);
    document.components.get_or_insert_default().schemas.insert(PROBLEM.into(), problem::Body::schema());
    for (path, operation) in operations(&mut document) {
        for name in path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}')) {
            let declared = operation.parameters.get_or_insert_default();
            if !declared.iter().any(|parameter| matches!(parameter, RefOr::T(parameter) if parameter.name == name)) {
                let parameter = ParameterBuilder::new().name(name).parameter_in(ParameterIn::Path);
                declared.push(parameter.required(Required::True).schema(Some(String::schema())).build().into());
            }
        }
    }
    let document = json!(document);
    (router.merge(own_router.with_state(Bytes::from(document.to_string()))), document)
}

/// Get this document.
#[utoipa::path(
    get, path = "/openapi.json", tag = "server",
    responses((status = 200, description = "An OpenAPI 3.1 document.", body = Object)),
)]
async fn openapi(State(document): State<Bytes>) -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], document)
}

/// Iterates over a document's GET, PUT, POST and DELETE operations and their paths.
pub fn operations(document: &mut OpenApi) -> impl Iterator<Item = (&str, &mut Operation)> {
    document.paths.paths.iter_mut().flat_map(|(path, item)| {
        let methods = [&mut item.get, &mut item.put, &mut item.post, &mut item.delete];
        methods.into_iter().flatten().map(|operation| (path.as_str(), operation))
    })
}

/// Returns the schema of a string enum.
#[must_use]
pub fn one_of(values: &[&str]) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(values.iter().copied()))
}

/// Describes a [`Problem`](problem::Problem) response with this status.
#[must_use]
pub fn error(status: u16, description: &str) -> (String, RefOr<Response>) {
    let content = Content::new(Some(Ref::from_schema_name(PROBLEM)));
    (status.to_string(), ResponseBuilder::new().description(description).content("application/json", content).into())
}

/// Defines named sets of error responses for `#[utoipa::path(responses(...))]`: `Name { 404: "description", ... }`.
#[macro_export]
macro_rules! error_responses {
    ($($visibility:vis $name:ident { $($status:literal: $description:literal),+ $(,)? })+) => {$(
        $visibility enum $name {}

        impl utoipa::IntoResponses for $name {
            fn responses() -> std::collections::BTreeMap<String, utoipa::openapi::RefOr<utoipa::openapi::Response>> {
                [$($crate::openapi::error($status, $description)),+].into()
            }
        }
    )+};
}
