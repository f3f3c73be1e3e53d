//! The protocol against crashes, delays and lost answers, and single collections step by step.

mod checks;
mod histories;
mod races;
mod replicas;
mod simulation;
mod stage;
mod steps;
mod stores;
mod world;
