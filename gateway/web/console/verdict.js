// Decides the headline. It is green only if a current answer shows recent sales and no problem.

/** With no sale for longer, the cluster is only ready to sell. Milliseconds. */
const SALE_AGE_MAX = 60_000;

/**
 * A `quorate.admin.v1.Problem`, or one that only the console can see.
 * @typedef {{ kind: string, selling: string, detail: string, remedy: string, runbook: string }} Problem
 */

/**
 * The parts of a `quorate.admin.v1.GetStatusResponse` that decide.
 * @typedef {object} Status
 * @property {string} selling
 * @property {Problem[]} problems
 * @property {number} [last_sale_age_ms]
 * @property {boolean} being_restored
 * @property {boolean} [gateway_cut_off]
 * @property {{ shard: number, leader_node: number }[]} shards
 */

/**
 * @typedef {object} Verdict
 * @property {"good" | "idle" | "warning" | "stopped" | "unknown"} level
 * @property {string} headline its name in `words.headline`
 * @property {Problem[]} problems the worst first
 * @property {boolean} isCurrent whether the rest of the page shows the present
 * @property {string} [health] as in the heading of `quorate admin status`
 * @property {string} [error] why the console itself does not answer, or is not let in
 */

/**
 * @param {{ status: Status, health: string, unanswered: string[] } | null} overview the last answer
 * @param {Error | null} failure why a later call has failed
 * @param {boolean} isOld whether that answer is too old, or there has been none for too long
 * @returns {Verdict}
 */
export function judge(overview, failure, isOld) {
  if (failure?.cause === "cluster") {
    const problems = [problem("noGateway", "SELLING_UNKNOWN", failure.message, "QuorateGatewayDown")];
    return { level: "stopped", headline: "probablyNot", problems, isCurrent: false };
  }
  if (failure || isOld || !overview) {
    const headline = failure || isOld ? "unknown" : "loading";
    return { level: "unknown", headline, problems: [], isCurrent: false, error: failure?.message };
  }
  const { status, health, unanswered } = overview;
  const problems = [...status.problems, ...silentAddresses(unanswered, status.problems)];
  const [level, headline] = headlineOf(status, problems, health);
  return { level, headline, health, problems, isCurrent: true };
}

/**
 * @param {Status} status
 * @param {Problem[]} problems
 * @param {string} health
 * @returns {[Verdict["level"], string]}
 */
function headlineOf(status, problems, health) {
  const selling = problems[0]?.selling ?? "SELLING_YES";
  if (selling === "SELLING_NO") return ["stopped", "stopped"];
  if (selling === "SELLING_PARTLY") return ["stopped", "partly"];
  if (status.gateway_cut_off) return ["stopped", "unknown"];
  if (selling === "SELLING_UNKNOWN" && problems[0].kind === "PROBLEM_KIND_CALLS_FAILING") return ["warning", "unknown"];
  if (selling !== "SELLING_YES") return ["stopped", "probablyNot"];
  const hasSold = (status.last_sale_age_ms ?? Number.POSITIVE_INFINITY) <= SALE_AGE_MAX;
  if (problems.length > 0 || health !== "HEALTH_OK") return ["warning", hasSold ? "sellingWarned" : "readyWarned"];
  return hasSold ? ["good", "selling"] : ["idle", "ready"];
}

/**
 * Addresses of the context that do not answer, unless a gateway that is gone explains them.
 * @param {string[]} addresses
 * @param {Problem[]} reported
 */
function silentAddresses(addresses, reported) {
  if (addresses.length === 0 || reported.some(({ kind }) => kind === "PROBLEM_KIND_GATEWAY_GONE")) return [];
  return [problem("silentAddress", "SELLING_YES", addresses.join(", "), "QuorateGatewayDown")];
}

/** @type {(kind: string, selling: string, detail: string, runbook: string) => Problem} */
const problem = (kind, selling, detail, runbook) => ({ kind, selling, detail, remedy: "", runbook });
