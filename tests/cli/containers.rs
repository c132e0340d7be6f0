//! The harnesses that projects already have: assertions, images, Compose files and test templates.

mod assertions;
mod blame;
mod compose;
mod docker;
mod examples;
mod files;
mod health;
mod images;
mod network;
mod races;
mod requests;
mod secrets;
mod table;
mod team_tests;
mod templates;
mod volumes;
