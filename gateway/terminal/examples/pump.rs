//! A fuel pump. It reads one customer a line, `ID ASKED PUMPED`, and answers `sold` or `refused`. It has up to `ASKED` litres
//! authorised, and settles with what was pumped, with or without a gateway. `quorate sandbox --pump` can examine it.

use std::{env, error::Error, io};

use quorate_terminal::{
    HandedOver, PointOfSale, Settling, Sold,
    client::{Amount, NationalId, Order, SaleLine, Terminal, block_on},
    limits::ONLINE_PATIENCE,
};

type Pump = PointOfSale<Terminal>;

pub(crate) fn main() -> Result<(), Box<dyn Error>> {
    #[expect(clippy::disallowed_methods, reason = "a program reads its settings")]
    let context = env::var_os("QUORATE_CONTEXT").ok_or("set QUORATE_CONTEXT")?;
    block_on(async {
        let pump = Pump::from_context(context)?;
        // Stores the program's schemes, products and rules for an outage.
        let program = pump.online().program(ONLINE_PATIENCE).await?;
        if let Err(error) = pump.prepare(program, ONLINE_PATIENCE).await {
            eprintln!("going on with what the journal has: {error}");
        }
        // A real pump asks its meter how much it had pumped when the power failed, and settles these.
        for open in pump.journal().lock().slips().open_sales() {
            eprintln!("the sale {} is open, and counts in full", open.sale);
        }
        for line in io::stdin().lines() {
            match serve(&pump, &line?).await {
                Ok(pumped) => println!("sold {pumped}"),
                Err(error) => println!("refused because {error}"),
            }
        }
        upload(&pump).await;
        Ok(())
    })
}

/// Returns what was pumped.
async fn serve(pump: &Pump, line: &str) -> Result<Amount, Box<dyn Error>> {
    let [id, asked, pumped] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        return Err("a line is `ID ASKED PUMPED`".into());
    };
    let (terminal, pumped) = (pump.online(), pumped.parse::<Amount>()?);
    let program = terminal.program(ONLINE_PATIENCE).await?;
    let holder = pump.id_for(id, program, NationalId::KR_RRN);
    let mut order = Order::new(holder, program, vec![SaleLine::new(None, asked.parse()?)]);
    order.or_less = true;
    let sale = terminal.new_request_id();
    let granted = match pump.sell_order(sale, &order, ONLINE_PATIENCE).await? {
        Sold::Online(answer) if !answer.is_granted() => return Err("it is not granted".into()),
        Sold::Online(answer) => answer.verdict.map(|it| SaleLine::of_answer(&it.lines)),
        Sold::OnPaper(_) => pump.journal().lock().slips().sold_lines(sale),
    };
    let granted = granted
        .unwrap_or_default()
        .pop()
        .ok_or("nothing is granted")?;

    // The pump runs here, and stops at the granted quantity.
    let pumped = pumped.min(granted.quantity);

    let lines = vec![SaleLine::new(granted.product, pumped)];
    // The journal has the ID in sealed form.
    let handed = HandedOver::new(sale, program, None, lines);
    match pump
        .settle(terminal.new_request_id(), &handed, ONLINE_PATIENCE)
        .await
    {
        Ok(Settling::Answered(answer)) if !answer.settled => {
            eprintln!(
                "the sale {sale} counts in full: {}",
                answer.refusal().text()
            );
        }
        Err(error) => eprintln!("the sale {sale} counts in full: {error}"),
        Ok(_) => {}
    }
    Ok(pumped)
}

async fn upload(pump: &Pump) {
    let report = pump.hand_in().await;
    if let Some(error) = report.stopped_by {
        eprintln!("{} slips and settlements wait: {error}", report.waiting);
    }
    if let Some(error) = report.not_stored {
        eprintln!("{error}");
    }
    for problem in pump.journal().lock().slips().problems() {
        eprintln!("the sale {}: {problem}", problem.sale);
    }
}
