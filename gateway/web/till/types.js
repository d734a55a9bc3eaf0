// The shapes of what the till knows. Only the type checker reads this file.
//
// Sites, sales, slips and changes are stored in the browser: fields may be added, and a release must read those of earlier ones.
// Times are Unix milliseconds by the ledger's clock.

/**
 * @typedef {{ scheme: string, number: string }} Citizen
 * @typedef {{ year: number, month: number } | { ending: string, holderClass?: string }} Name How the till names a customer.
 * @typedef {{ birthYear: number | null, idDigit: number | null, checkDigitFits: boolean, name: Name,
 *   card?: import("./card.js").Card }} Reading
 * @typedef {{ id: string, name?: string, unit?: string, decimals?: number, weight?: string }} Product
 * @typedef {{ product: string, quantity: string }} Line Its quantity is an exact decimal text.
 * @typedef {{ name: string, programs: Program[], sealingKey: { id: string, publicKey: Uint8Array },
 *   cardKeys?: Uint8Array<ArrayBuffer>[] }} Site
 * @typedef {{ program: string, product: string }} Goods
 * @typedef {{ seconds: bigint | number, nanos: number }} Timestamp
 * @typedef {{ bornFirst: number, bornLast: number }} Born
 */

/**
 * `ProgramSummary`, `IdSchemeDefinition`, `Names` and `Limit` of the contract. Only an extended program fills the optional fields.
 * @typedef {object} Program
 * @property {string} id
 * @property {Product[]} products
 * @property {string} timeZone
 * @property {string[]} proxyGrounds
 * @property {string[]} idSchemes
 * @property {boolean} [extended]
 * @property {string} [unit]
 * @property {string[]} [classes]
 * @property {Definition[]} [idSchemeDefinitions]
 * @property {number} [cards]
 * @property {{ ground: string, liftsLimits: boolean }[]} [exceptions]
 * @property {Names[]} [languages]
 * @property {string} [icon]
 * @typedef {{ name: string, shapes: string[], checks: { kind: number, weights: number[], map: string }[] }} Definition
 * @typedef {string | Definition} Scheme The name of a built-in scheme, "CARD", or a scheme that a program defines.
 * @typedef {"products" | "classes" | "siteTypes" | "grounds" | "units" | "idSchemes"} Named
 * @typedef {{ language: string, program: string } & Record<Named, Record<string, string>>} Names
 * @typedef {{ amount: string, sales: number, classes: string[], products: string[], perMember: boolean, per?: object }} Limit
 */

/**
 * `RulePeriod` of the contract.
 * @typedef {object} Period
 * @property {Timestamp} start
 * @property {Timestamp} end
 * @property {string} ruleVersion
 * @property {number} closed
 * @property {number} limit
 * @property {(Born & { limit: number })[]} birthYearLimits
 * @property {number} largestSale
 * @property {boolean} singleVisit
 * @property {Timestamp} [windowStart]
 * @property {{ ofBirthYear: boolean, digits: number[] }} [dayDigits]
 * @property {(Born & { ground: string })[]} proxies
 * @property {boolean} proxyEitherDay
 * @property {{ limit: Limit, windowStart?: Timestamp }[]} [limits]
 * @property {{ limit: Limit, windowStart?: Timestamp }[]} [unknownHolderLimits]
 */

/**
 * `Purchase`, `Standing`, `Verdict`, `SiteSale` and `ProductStock` of the contract.
 * @typedef {{ requestId: string, quantity: number, soldAt: Timestamp, voidedAt?: Timestamp }} Recorded
 * @typedef {Recorded & { ownSite: boolean, siteType: string, lines?: Line[], orLess?: boolean, settledAt?: Timestamp,
 *   product: string, awaitsConfirmation?: boolean, proxyGround?: string, exception?: string }} Purchase
 * @typedef {{ limit: Limit, allowed: string, remaining: string, windowStart?: Timestamp, windowEnd?: Timestamp }} Standing
 * @typedef {object} Verdict
 * @property {number} decision
 * @property {number} reason
 * @property {number} remaining
 * @property {number} limit
 * @property {string} ruleVersion
 * @property {Purchase[]} purchases
 * @property {Timestamp} [windowStart]
 * @property {Timestamp} [windowEnd]
 * @property {Timestamp} [nextEligibleTime]
 * @property {Timestamp} [decidedAt]
 * @property {number} [detail]
 * @property {Line[]} [lines]
 * @property {Standing[]} [standings]
 * @property {Standing[]} [allowances]
 * @property {string} [holderClass]
 * @property {number} [members]
 * @typedef {Recorded & Goods & { kind: number, decimalQuantity?: string, grantedQuantity?: string, lines?: Line[] }} SiteSale
 *   The till joins the rows of a basket in `lines`.
 * @typedef {{ product: string, onHand: bigint | number, held: number, salesStopped: boolean,
 *   sold?: bigint | number, voided?: bigint | number,
 *   decimal?: { onHand: string, held: string, sold: string, voided: string } }} ProductStock
 */

/**
 * @typedef {object} Sale
 * @property {string} requestId
 * @property {string} program
 * @property {string} product Empty: the program's first.
 * @property {number} quantity
 * @property {number} soldAtMs
 * @property {boolean} isPaper
 * @property {Name} [name] Missing if another till has served the customer.
 * @property {number} [mark] Two bytes of a keyed hash of the ID.
 * @property {{ sealingKeyId: string, sealed: Uint8Array }} [sealed] The ID, which only a gateway can read.
 * @property {string} [ground] Why another person bought for the customer.
 * @property {number} [tickets] What earlier releases have stored in place of `held`, if the sale has no lines.
 * @property {boolean} [isUnsure] It was sent to the ledger, and there is no answer.
 * @property {boolean} [isUnseen] It is recorded, but no screen has permitted its goods. The clerk has not said what became of them.
 * @property {boolean} [isUncounted] It is not this till's to count in a shift: another till has finished it, or it was counted before.
 * @property {Dating | null} [dating]
 * @property {boolean} [isForeign] Another till of the site has made it.
 * @property {number} [outcome] The final answer to its slip.
 * @property {number} [answeredAtMs] When its slip or its undoing was answered.
 * @property {string | null} [undoId] The request that undoes it, until that is answered.
 * @property {boolean} [isUndone]
 * @property {boolean} [isRefused] The ledger has refused to undo it.
 * @property {Line[]} [lines] As settled, if the program takes lines. `product` and `quantity` are the first, rounded up.
 * @property {Line[]} [held] The most that it takes from the held stock.
 * @property {string} [exception] The ground that the clerk has stated.
 * @property {boolean} [orLess] It was granted before the quantity was known.
 * @property {boolean} [isSlipDue] It was granted without a connection. Its slip is written when the quantity is known.
 * @property {boolean} [isSettled] Its quantities are final.
 * @property {Line[]} [granted] Its lines before it was settled.
 * @property {string | null} [settleId] The request that settles it, until that is answered.
 * @property {boolean} [isRaised] Its slip settles a grant that the ledger has, with more or with less.
 * @property {string} [tag] Names the customer's `Memory`.
 * @property {number} [pump] Tells an open grant from the others of this till.
 * @property {Balance} [balance]
 * @property {boolean} [isAdopted] Another till has granted it, and this one finishes it.
 * @property {Answer} [lateAnswer] It came after the sale, and objects to it. The clerk has not dismissed it.
 * @property {Problem | null} [problem] The sale stays in the journal until the clerk has dismissed this.
 */

/**
 * What the slip of a sale says about its time.
 * @typedef {object} Dating
 * @property {number} atMs
 * @property {number | null} answeredAtMs The last answer before the sale.
 * @property {number} earliestMs That, plus what the steady clock has counted since. It orders the sales, whatever the wall clock does.
 * @property {number} aheadMs How far the machine's clock was ahead of `atMs`.
 * @property {boolean} isImpossible The machine's clock has jumped, so `atMs` must be corrected.
 */

/**
 * What this till has sold between two closings. Steps have the most decimals that a product can have.
 * @typedef {{ fromMs: number, untilMs?: number, sales: number, undone: number, sold: (Goods & { steps: number })[] }} Shift
 * @typedef {{ open: Shift, last?: Shift }} Shifts
 */

/**
 * What a receipt says of the ration.
 * @typedef {object} Balance
 * @property {{ limit?: Limit, allowed?: string, before: string, fromMs?: number, renewsMs?: number }[]} shares What was left
 *   before the sale, in the window that began at `fromMs`.
 * @property {number} [nextMs] When the next sale is possible, if the sale counts as it was granted.
 * @property {boolean} [isUnchecked] The ledger has not answered.
 */

/**
 * What the ledger has refused for good, so that it differs from what was handed over.
 * @typedef {object} Problem
 * @property {"notSettled" | "notUndone" | "notRecorded" | "notConfirmed"} kind
 * @property {string} [reason] The error of the call.
 * @property {number} [refusal] `VoidRefusal` of the contract.
 * @property {Line[]} [lines] What was handed over, if the sale shows what the ledger counts.
 */

/**
 * `SettleRequest` of the contract, or without lines `VoidRequest`. `isUnsure`: the ledger may never have had the sale.
 * @typedef {{ requestId: string, saleRequestId: string, program: string, sealedCitizen: Sale["sealed"], lines?: Line[],
 *   isUnsure?: boolean }} Correction
 */

/**
 * A settlement or an undoing that the ledger has acknowledged.
 * @typedef {object} KeptCorrection
 * @property {Sale} sale As it was sent, with its `settleId` or `undoId`. Only the sealed ID says who bought.
 * @property {number} atMs When it was first acknowledged.
 * @property {boolean} [isInDoubt] The cluster may have lost it, so it is sent again.
 */

/**
 * What the till remembers of one customer in one program, for the window of the ration.
 * @typedef {{ sales: Remembered[], told?: Told }} Memory
 * @typedef {Pick<Sale, "requestId" | "soldAtMs" | "product" | "quantity" | "lines">} Remembered
 *
 * @typedef {object} Told The ledger's last answer.
 * @property {number} atMs
 * @property {string} [holderClass]
 * @property {number} [members]
 * @property {boolean} isBlocked The card was not valid.
 * @property {boolean} [isElsewhere] The holder must buy at another site.
 * @property {Allowance[]} standings Its allowances.
 * @property {Remembered[]} counted The sales of this till as the answer has counted them.
 * @property {string[]} [undone] The request ids of those that the ledger had recorded, and no longer counted.
 * @property {Remembered[]} [others] The sales of other tills, if they and this till's may have exceeded the ration.
 *
 * @typedef {{ limit?: Limit, allowed?: string, remaining: string, fromMs?: number, untilMs: number }} Allowance Release 1.0.0 has
 *   stored neither `allowed` nor `fromMs`, and no limit in the older form.
 */

/**
 * `Slip` of the contract, with how far the clock was thought to be ahead, and the last rejection.
 * @typedef {object} Slip
 * @property {string} deviceId
 * @property {number} sequence
 * @property {string} requestId
 * @property {Timestamp} soldAt
 * @property {Timestamp} [answeredAt]
 * @property {number} clockAheadMs
 * @property {string} program
 * @property {string} sealingKeyId
 * @property {Uint8Array} sealedCitizen
 * @property {number} [rejection]
 * @property {number} [outcome] Its final answer.
 * @property {boolean} [isUndone] Its sale was to be undone.
 * @property {"slip" | "void"} [resend] What must be sent again, because the cluster may have lost it.
 */

/**
 * A call of the service `Stock`. In the journal, its request has an id.
 * @typedef {object} Change
 * @property {string} method
 * @property {{ requestId?: string, product?: string, quantity?: number, delta?: number, held?: number, reason?: number,
 *   note?: string, notice?: string, decimalQuantity?: string, decimalDelta?: string, decimalHeld?: string }} request
 * @property {boolean} [wasSent] An earlier release has sent it, without an answer.
 */

/**
 * What answers have shown of this machine's clock.
 * @typedef {object} Clock
 * @property {number} aheadMs How far it is ahead of the ledger's.
 * @property {number | null} answeredAtMs The ledger's time in an answer of the same quarter of an hour as the last one.
 * @property {boolean} isAsGateway It agrees with the gateway's, so a difference comes from the clock of a trial.
 */

/**
 * What the till knows apart from the customer at the counter. All but `siteSales` and `listing` is in the journal.
 * @typedef {object} Books
 * @property {{ siteCode: string, deviceId: string } | null | undefined} device Null: not read yet. Undefined: not enrolled.
 * @property {boolean} isRevoked
 * @property {boolean} isSuspended A gateway has said that the site is suspended, and none has accepted the till since.
 * @property {Site | undefined} site
 * @property {Goods | null} choice What the clerk has chosen to sell. Null: the default.
 * @property {Record<string, Period[]>} rules By program.
 * @property {Record<string, { ruleVersion: string, limit: number }>} limits By program: the lowest that answers have shown.
 * @property {Clock} clock
 * @property {{ products: ProductStock[], notice: string } | undefined} stock
 * @property {Sale[]} sales Newest first.
 * @property {SiteSale[]} siteSales Today's sales of all tills.
 * @property {{ atMs: number, unlisted: string, undone: string } | null} listing When they were read, and `totalsOf` then.
 * @property {Slip[]} slips Those that wait, oldest first.
 * @property {Slip[]} resending Settled slips that the cluster may have lost.
 * @property {number} correctionsInDoubt The number of such settlements and undoings.
 * @property {Change[]} changes Those that wait, oldest first.
 * @property {{ product: string, atMs: number, counted: number, expected: number }[]} counts Of the last day with one, in steps.
 * @property {Shifts | undefined} shifts
 */

/**
 * @typedef {{ kind: "checking" | "asking" | "selling" | "unanswered" } | { kind: "yes" | "no", verdict: Verdict }
 *   | { kind: "failed", reason: string }} Answer
 *
 * @typedef {object} Customer
 * @property {Citizen} id
 * @property {Reading} reading
 * @property {number} serial The number of the last check. Answers to earlier ones are ignored.
 * @property {string} asked What that check has asked. Empty: there must be another one.
 * @property {Answer} answer
 * @property {number} [mark]
 * @property {string} [tag]
 * @property {Memory} [memory]
 * @property {Sale} [unsure] The sale whose answer was lost.
 */

/**
 * A sale that was made while its call was still under way.
 * @typedef {object} Unchecked
 * @property {number} serial
 * @property {string} [requestId] The sale has one once it is in the journal.
 * @property {Answer} [answer] The late answer.
 */

/**
 * The ID field.
 * @typedef {object} Entry
 * @property {string} text Normalized.
 * @property {number} caret Characters of `text` before it.
 * @property {boolean} isEnded The number is selected, after Enter or a first tap. The next character replaces it.
 * @property {boolean} isRevealed The clerk has tapped the field or moved the caret, and needs to see all digits.
 */

/**
 * What the clerk has chosen for a visit. It ends with that visit.
 * @typedef {object} Choices
 * @property {number | null} quantity Chosen with + and −, under a program that takes no lines.
 * @property {string} ground
 * @property {string} buyer
 * @property {boolean} hasTicket
 * @property {Record<string, string>} amounts What is written beside each product.
 * @property {string} product The one that the keys are for. Empty: the till chooses.
 * @property {string} probe The product that the check asks for, after the usual one was refused.
 * @property {string} exception
 * @property {string} dropped A ground that the clerk has chosen, and that no sale has used. The screen says that it is gone.
 * @property {boolean} isGrantShown The customer's open grant was on the screen. If it is closed, this visit is a new sale.
 */

/**
 * A form beside the counter, or a screen in its place.
 * @typedef {"goodsIn" | "count" | "tickets" | "notice" | "undo" | "settle" | "receipt" | "closing" | "statement"} TaskKind
 * @typedef {object} Task
 * @property {TaskKind} kind
 * @property {string} text
 * @property {string} [problem]
 * @property {Sale} [sale] Of an undoing, a settlement or a receipt.
 * @property {string[]} [texts] A settlement has one for each line.
 * @property {number} [at] The line that the keys are for.
 * @property {boolean} [isOfCustomer] The ID at the counter has opened this settlement.
 * @property {boolean} [isNew] The grant has opened this settlement, so the goods are yet to be handed over.
 * @property {Statement} [statement]
 * @property {boolean} [isClosed] The clerk has just closed the shift of this closing report.
 */

/**
 * The site's statement. While it is being read, it has neither `lines` nor `refusal`.
 * @typedef {{ firstDate: string, lastDate: string }} Dates
 * @typedef {Record<"product" | "opening" | "received" | "adjusted" | "variance" | "sold" | "soldOnPaper" | "soldIrregular" | "soldLate"
 *   | "returned" | "closing" | "unsettled" | "unsettledClosing", string> & { isClosed: boolean,
 *   isPartial: boolean }} StatementLine
 * @typedef {{ period: Dates, lines?: StatementLine[], refusal?: string | null }} Statement
 */

/**
 * The keys since the last command, click or Enter, in which a scan may have begun.
 * @typedef {"id" | "quantity" | "stock" | "notice" | "undo" | "buyer"} Field
 * @typedef {object} Stroke
 * @property {string} typed The character under the keyboard's layout.
 * @property {string} placed The character of that key on a US keyboard, which scanners imitate.
 * @property {number} atMs By a monotonic clock.
 * @property {string} before The text of the field before it.
 *
 * @typedef {object} Reader
 * @property {Field} field
 * @property {Stroke[]} strokes
 * @property {"number" | "card" | "licence" | null} scan The keys are a scan, and reach no field.
 * @property {boolean} isTaken The last key must not reach the page.
 * @property {boolean} isAfterLicence The lines of a licence that was read may still arrive.
 * @property {number} lineEndedAtMs When a scanner has last sent Enter.
 */

/**
 * A message that stays until the clerk dismisses it.
 * @typedef {{ text: string } | { notSoldTo: Name | undefined, answer: Answer }} Note
 */

/**
 * The machine's wall clock, and a steady one that cannot be set.
 * @typedef {{ machineMs: number, steadyMs: number }} Clocks
 */

/**
 * What the clerk has had time to see. Its times are by the steady clock.
 * @typedef {object} Sight
 * @property {string} screen Differs between screens whose buttons do different things.
 * @property {boolean} hasButton
 * @property {number} deafUntilMs Earlier confirmations and taps are dropped.
 * @property {{ requestId: string, seenAtMs: number } | null} permit The last sale on the screen, and from when it counts as seen.
 */

/**
 * @typedef {object} State
 * @property {Books} books
 * @property {number} nowMs
 * @property {{ steadyMs: number, clock: Clock, answeredAtSteadyMs: number, dating: Dating | null }} time The steady clock now, and when
 *   this page has learned of `clock`.
 * @property {boolean} isClockWrong The clerk should set the machine's clock.
 * @property {number} readMs How long a clerk needs to read a screen.
 * @property {Sight} sight
 * @property {Record<string, string>} visitors By request id: the IDs of this page's open visits, and of those finished since the last
 *   sale. They are never stored.
 * @property {string} decimalMark What the page writes before decimals.
 * @property {boolean} isOnline
 * @property {boolean} isBusy The gateway has rejected the last call because it is overloaded.
 * @property {string | null} refused Why the ledger refuses this till.
 * @property {Entry} entry
 * @property {Reader} reader
 * @property {"scan" | "card" | "licence" | null} misread A scan was refused. Nothing can be confirmed while this is shown.
 * @property {Customer | null} customer
 * @property {number} checks Checks so far.
 * @property {Choices} choices
 * @property {Sale | null} sold The sale that the screen reports.
 * @property {Unchecked[]} unchecked
 * @property {string[]} beingSent Request ids of sales whose call has not ended.
 * @property {Task | null} task
 * @property {boolean} isInTask The keys are for the task, not for the customer.
 * @property {boolean} isMenuOpen On a small screen, the menu covers the counter.
 * @property {Note[]} notes
 */

/**
 * Work that the state machine asks for.
 * @typedef {Goods & { citizen: Citizen, proxy?: { ground: string, buyer?: Citizen }, lines?: Line[],
 *   orLess?: boolean, exception?: string }} Question
 * @typedef {{ type: "check", serial: number, question: Question }
 *   | { type: "sell", serial: number, question: Question, sale: Omit<Sale, "requestId"> }
 *   | { type: "writeSlip", serial: number, sale: Sale }
 *   | { type: "undo", sale: Sale, citizen?: Citizen }
 *   | { type: "change", change: Change }
 *   | { type: "count", product: string, units: number }
 *   | { type: "keepChoice", choice: Goods }
 *   | { type: "settle", requestId: string, lines: Line[], isRaised: boolean, adopted?: { sale: Sale, citizen: Citizen } }
 *   | { type: "amend", requestId: string, fields: Pick<Sale, "pump" | "lateAnswer" | "balance" | "isUnseen"> }
 *   | { type: "cue", cue: "good" | "doubt" | "bad" | "done" }
 *   | { type: "closeShift", nowMs: number }
 *   | { type: "print" }
 *   | { type: "roundNow" }
 *   | { type: "readStatement", period: Dates }
 *   | { type: "focusCounter" }} Effect
 * @typedef {Partial<State> & { effects?: Effect[] }} Step What an event changes, and what must be done.
 */

export {};
