//! A complete terminal. It reads one customer a line, `ID QUANTITY`, and answers `sold` or `refused`. It sells on paper while no
//! gateway answers, and uploads its slips afterwards. `quorate sandbox` can examine it.
//!
//! ```text
//! echo 850504-1991415 2 | QUORATE_CONTEXT=quorate-demo/context.toml cargo run --release --example counter
//! ```

use std::{env, error::Error, io};

use quorate_terminal::{
    PointOfSale, Resend, Sold,
    client::{Order, Terminal, block_on},
    limits::ONLINE_PATIENCE,
};

type Till = PointOfSale<Terminal>;

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    #[expect(clippy::disallowed_methods, reason = "a program reads its settings")]
    let context = env::var_os("QUORATE_CONTEXT").ok_or("set QUORATE_CONTEXT")?;
    block_on(async {
        let till = Till::from_context(context)?;
        for line in io::stdin().lines() {
            match sell(&till, &line?).await {
                Ok(Sold::OnPaper(receipt)) => println!("sold on slip {}", receipt.sequence),
                Ok(Sold::Online(answer)) => {
                    let reason = answer.verdict.as_ref().map(|verdict| verdict.reason());
                    match reason {
                        _ if answer.is_granted() => println!("sold"),
                        _ if answer.is_settled() => println!("refused because it was settled"),
                        _ if answer.undone_at.is_some() => {
                            println!("refused because it was undone")
                        }
                        _ => println!("refused {}", reason.unwrap_or_default().short_name()),
                    }
                }
                Err(error) => println!("refused because {error}"),
            }
        }
        // Each online sale has uploaded a batch. This uploads the rest.
        upload(&till).await;
        Ok(())
    })
}

async fn sell(till: &Till, line: &str) -> Result<Sold, Box<dyn Error>> {
    let (number, quantity) = line
        .trim()
        .rsplit_once(' ')
        .ok_or("a line is `ID QUANTITY`")?;
    let terminal = till.online();
    let program = terminal.program(ONLINE_PATIENCE).await?;
    let order = Order::single(terminal.id_for(number, program), program, quantity.parse()?);
    // The online attempts and the slip share this id, so the sale counts once.
    let request_id = terminal.new_request_id();
    Ok(till.sell_order(request_id, &order, ONLINE_PATIENCE).await?)
}

async fn upload(till: &Till) {
    let report = till.hand_in().await;
    if let Some(error) = report.stopped_by {
        eprintln!("the upload stopped: {error}");
    }
    if let Some(error) = report.not_stored {
        eprintln!("{error}");
    }
    for sale in report.resent {
        if till.journal().lock().slips().resend(sale) == Some(Resend::Recovered) {
            eprintln!("the cluster had lost the sale {sale}, and has it again");
        }
    }
    if report.waiting > 0 {
        eprintln!("{} slips wait", report.waiting);
    }
}
