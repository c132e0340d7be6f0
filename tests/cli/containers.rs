//! The harnesses that projects already have: assertions, images, Compose files and test templates.

mod assertions;
mod compose;
mod examples;
mod images;
mod secrets;
mod templates;
mod volumes;
