//! `quorate-record`: has a released program write a fixture, and records its answers. `make fixture` runs it.

#![forbid(unsafe_code)]

mod cast;
mod history;
mod questions;

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use clap::Parser;
use quorate_released::{
    browser,
    scene::Scene,
    transcript::{Exchange, Transcript},
};

use questions::Case;

/// Has a released program write a fixture, and records its answers
#[derive(Debug, Parser)]
struct Options {
    /// The released program, as `tests/released/build.sh` prints it
    #[arg(long)]
    program: PathBuf,
    /// The sources of the release, for its Python package
    #[arg(long, value_name = "DIR")]
    sources: PathBuf,
    /// The new fixture; must not exist, because a fixture is never changed
    #[arg(value_name = "DIR")]
    fixture: PathBuf,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let Options {
        program,
        sources,
        fixture,
    } = Options::parse();
    let program = fs::canonicalize(&program).with_context(|| program.display().to_string())?;
    fs::create_dir(&fixture).with_context(|| format!("cannot create {}", fixture.display()))?;

    println!("writing the data");
    let issued = history::write(&program, &sources, &fixture).await?;
    for case in Case::ALL {
        println!("recording {}", case.file());
        let mut scene = open(case, &program, &sources, &fixture).await?;
        let recorded = record(case, &scene, &issued).await;
        let path = fixture.join(case.file());
        scene.kept_on_failure(recorded)?.save(&path)?;
        drop(scene);

        let mut scene = open(case, &program, &sources, &fixture).await?;
        let checked = Transcript::load(&path)?.check(&scene).await;
        let advice = "the release differs from itself: see UNSTABLE_FIELDS in src/compare.rs";
        scene.kept_on_failure(checked.context(advice))?;
    }
    Ok(())
}

async fn open(case: Case, program: &Path, sources: &Path, fixture: &Path) -> anyhow::Result<Scene> {
    let mut scene = Scene::open(program, fixture, case.setup()).await?;
    sources.clone_into(&mut scene.sources);
    if case == Case::Till {
        let ran = browser::run(&scene, browser::PUMP_TEST);
        scene.kept_on_failure(ran)?;
    }
    Ok(scene)
}

async fn record(case: Case, scene: &Scene, issued: &cast::Issued) -> anyhow::Result<Transcript> {
    let mut exchanges = Vec::new();
    for question in case.questions(issued) {
        let (by, command) = (question.by, &question.command);
        let exchange = Exchange::ask(scene, question.shows, by, command).await?;
        let (answer, code) = (&exchange.answer, question.code);
        ensure!(
            answer["code"] == code,
            "{by}: {command}: not {code}: {answer}"
        );
        exchanges.push(exchange);
    }
    Ok(Transcript {
        setup: case.setup(),
        exchanges,
    })
}
