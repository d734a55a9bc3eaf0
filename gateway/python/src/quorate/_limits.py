"""Every limit of this package, with its reason. Times are in seconds."""

# The default time for a call, retries included. An election takes about a second and a half, and a customer is waiting.
CALL_SECONDS = 4.0
# A slow line adds this many round trips to it: a connection, a login and a sale. No customer waits longer than the maximum.
CALL_ROUND_TRIPS = 6
SLOW_CALL_SECONDS_MAX = 15.0
# What it adds to the shorter limits, each of which is for one step: a connection, or an answer of several packets.
STEP_ROUND_TRIPS = 4
# TCP and TLS take one each.
HANDSHAKE_ROUND_TRIPS = 2
# The round trip is the least of this many samples, so that an election does not count as a slow line.
ROUND_TRIP_SAMPLES = 4
# The journal notes a round trip that has changed by this much. Not every sale is worth a write.
ROUND_TRIP_NOTED_SECONDS = 0.2
# Connecting and logging in go on for this long after the caller's time: enough for either at 2 s and 40 kbit/s.
LINGER_SECONDS = 15.0
# How soon they notice a fork, `close`, or another caller.
POLL_SECONDS = 0.1
# A connection without an answer for this long may have died in a break that no call has noticed.
IDLE_SECONDS = 10.0
# If it then stays silent for this many round trips, and for `CONNECT_SECONDS`, a new one is tried while there is still time.
IDLE_ROUND_TRIPS = 1.5
# No attempt starts with less time: a late answer would leave its outcome unknown.
ATTEMPT_SECONDS_MIN = 0.5
# A working gateway answers within this time, so a longer call tries another one.
ATTEMPT_SECONDS_MAX = 5.0
# A gateway that lets a new connection wait for longer is treated as down.
CONNECT_SECONDS = 2.0
# A gateway that reaches no shard is left at most once in this time. If the next one fails too, the fault is the cluster's.
LEAVING_PAUSE_SECONDS = 60.0
# It does not leave one for this long after the delay of an overload. The others are as busy, and a handshake adds to that.
OVERLOAD_REMEMBERED_SECONDS = 90.0
# A new channel waits this long for a look-up before it uses the last known addresses. A name server that works is faster.
LOOKUP_GRACE_SECONDS = 0.1
# The longest time for which a fork waits for the calls of other threads: an upload of slips ends sooner.
FORK_WAITS_SECONDS = 60.0
# A new call waits this long for such a fork. Calls that a gateway answers at once have ended by then.
CALL_YIELDS_TO_FORK_SECONDS = 0.25

# The pause between attempts doubles from the first to the longest.
BACKOFF_SECONDS_FIRST = 0.05
BACKOFF_SECONDS_MAX = 1.0
# Gateways ask for no longer pause. A wrong value must not stop a terminal for the day.
PAUSE_SECONDS_MAX = 120.0
# The same for a pause of uploads.
UPLOAD_PAUSE_SECONDS_MAX = 600.0
# Retries that can be saved up: enough for one terminal to get through an election, too few to matter to a cluster.
RETRIES_SAVED_MAX = 10.0
# However long an outage lasts, a terminal adds at most a tenth to its calls.
RETRIES_PER_CALL = 0.1

# The contract states how long a challenge lasts.
CHALLENGE_SECONDS = 120
# A session is renewed after this part of its time. In the rest, logins may fail without consequence.
SESSION_PART_USED = 0.75
# The most by which a renewal delays a call that could use the old session, and the pause after a renewal has failed.
RENEWAL_SECONDS = 1.0
RENEWAL_PAUSE_SECONDS = 20.0

# After a sale has found no gateway, sales go on paper at once for this long. They are not checked, so the time is short.
OUTAGE_BELIEVED_SECONDS = 15.0
# Stored rules are read again at this age, because an operator can change them.
RULES_FRESH_SECONDS = 3600.0
# The most by which reading the rules delays a sale on a fast line, and the pause after it has failed.
RULES_SECONDS = 1.0
RULES_PAUSE_SECONDS = 60.0

# The slip of a sale with `or_less` waits this long for what was handed over. A lorry's tank is full in ten minutes.
SLIP_OPEN_SECONDS = 1800.0
# The longest wait for another thread or process that writes the journal. A transaction takes a few writes to the disk.
JOURNAL_SECONDS = 10.0
# Slips in one stream. A crash causes at most this many repetitions.
HAND_IN_BATCH = 100
# The sales that are sent in the background after an online answer. `close` waits for them: on a slow link, 4 seconds.
BACKGROUND_BATCH = 20
# What a gateway has not accepted is not sent in the background for this long, so it does not add a call to every sale.
BACKGROUND_RETRY_SECONDS = 30.0
# The outcomes of each kind that a process keeps for the next report of `hand_in`: a device's default of slips a day.
UNREPORTED_MAX = 1000
# After this many settlements and undos that no gateway has answered, a round sends only slips. Each has cost a whole timeout.
HAND_IN_UNANSWERED_MAX = 3
# The time that each slip adds to a call: enough for a slow mobile link.
SLIP_SECONDS = 0.2
# Slips that are sent ahead of their answers. At 40 kbit/s, a customer's call waits behind them for less than a second.
SLIPS_IN_FLIGHT = 8
# Finished slips, undos or settlements that a journal keeps: a device's default of 1,000 slips a day, for 35 days.
FINISHED_KEPT = 35_000
# How long they are kept: as long as a cluster that has lost a slip can record it again.
FINISHED_KEPT_SECONDS = 35 * 86_400
# How often a terminal that keeps any asks whether the cluster may have lost them.
HISTORY_SECONDS = 120.0

# How long a refusal holds that release 1.0.0 has stored without its end: as long as the stored rules last.
REFUSAL_SECONDS = 14 * 86_400
# A verdict lists the purchases of its window at least this far back, and at most so many.
LISTED_SECONDS = 29 * 86_400
LISTED_PURCHASES_MAX = 128

# The tag of a typed ID is short, so that it confirms no guess: one ID in 17 million has the same. Among a week's 7,000 customers,
# one stranger in 2,400 is taken for one of them. A card cannot be guessed.
ID_TAG_BYTES = 3
CARD_TAG_BYTES = 16

# A clock that differs from the ledger's by less is right: an answer can take several seconds.
CLOCK_TOLERANCE_SECONDS = 10.0
# The journal notes the first answer in each step of this length. In every time zone, a day begins with a new step.
CLOCK_NOTED_SECONDS = 900.0
# A clock that somebody has set by hand is this close to the true time.
CLOCK_SET_WITHIN_SECONDS = 300.0
# A clock that was slower counts as set right once it has passed the last answer. Correcting it again could open a later ration.
CLOCK_SLOW_SECONDS_MAX = 86_400.0
# A clock that shows a longer time since the last answer was not set right. The stored rules end then.
CLOCK_SET_AFTER_SECONDS_MAX = 14 * 86_400.0
# A clock that shows a longer time since the last answer is wrong.
OUTAGE_SECONDS_MAX = 366 * 86_400.0
# A monotonic clock drifts by less than its count divided by this.
CLOCK_DRIFT_DIVISOR = 1000
# 1 January 2020, Unix time. A clock that shows less has lost its time.
CLOCK_SECONDS_MIN = 1_577_836_800

# What fits into every quantity of the contract, also a signed one. Gateways have lower limits.
QUANTITY_MAX = 2**31 - 1
# Gateways refuse a larger quantity of an extended program, more decimals, and more products in a sale.
LINE_QUANTITY_MAX = 1_000_000
DECIMALS_MAX = 3
LINES_MAX = 6
# No ID is longer, so a longer text is meant as a card.
ID_CHARACTERS_MAX = 24
# A context, a key or a list of authorities has a few kilobytes.
FILE_BYTES_MAX = 1 << 20
# A terminal warns this long before its authorities expire, as the cluster does.
EXPIRY_WARNING_DAYS = 30
