"""The tables of a journal, and the conversion of earlier formats. A new journal is made by the same steps."""

import sqlite3

from quorate.v1.slips_pb2 import Slip

# Marks the database as a journal: "Quor".
APPLICATION_ID = 0x51756F72

# The step to each format from the one before. Add one with every change that an earlier release would misread.
_STEPS = (
    f"""
    CREATE TABLE slips (
        sequence INTEGER PRIMARY KEY AUTOINCREMENT,
        request_id TEXT NOT NULL UNIQUE,
        slip BLOB NOT NULL,
        maybe_recorded INTEGER NOT NULL,
        answer BLOB,
        waiting INTEGER NOT NULL DEFAULT 1
    );
    CREATE TABLE undos (
        number INTEGER PRIMARY KEY,
        sale_id TEXT NOT NULL UNIQUE,
        request BLOB NOT NULL,
        answer BLOB,
        waiting INTEGER NOT NULL
    );
    CREATE TABLE facts (name TEXT PRIMARY KEY, value BLOB NOT NULL);
    PRAGMA application_id = {APPLICATION_ID};
    """,
    # Times are Unix seconds. A slip has `first_answer` while it is sent again; an undo is `resent` from then on. The fact
    # "history" is the cluster's; without it, everything that is finished is sent again once.
    """
    ALTER TABLE slips ADD COLUMN sold_at INTEGER;
    ALTER TABLE slips ADD COLUMN first_answer BLOB;
    ALTER TABLE slips ADD COLUMN recovered INTEGER NOT NULL DEFAULT 0;
    UPDATE slips SET sold_at = sold_at_of(slip);
    CREATE INDEX slips_by_time ON slips (sold_at);
    ALTER TABLE undos ADD COLUMN kept_since INTEGER;
    ALTER TABLE undos ADD COLUMN resent INTEGER NOT NULL DEFAULT 0;
    """,
    # The slip of a sale with `or_less` has `open_since`, by this machine's clock, until it is settled or uploaded.
    """
    ALTER TABLE slips ADD COLUMN open_since INTEGER;
    CREATE TABLE settlements (
        number INTEGER PRIMARY KEY,
        sale_id TEXT NOT NULL UNIQUE,
        request BLOB NOT NULL,
        answer BLOB,
        waiting INTEGER NOT NULL,
        on_slip INTEGER NOT NULL,
        decided_at REAL NOT NULL
    );
    """,
    # Several processes may use the journal at once, so "generation" is a fact. An undo has `own_id` if its ID is certainly that
    # of the sale. `holder` is a tag, and `lines` is JSON. `_open_sales.py` and `_visits.py` describe their tables.
    """
    ALTER TABLE undos ADD COLUMN own_id INTEGER NOT NULL DEFAULT 0;
    CREATE TABLE open_sales (
        sale_id TEXT PRIMARY KEY,
        slip BLOB NOT NULL,
        sold_at INTEGER NOT NULL,
        answered INTEGER NOT NULL,
        on_paper INTEGER NOT NULL,
        is_open INTEGER NOT NULL
    );
    CREATE INDEX open_sales_by_time ON open_sales (sold_at);
    INSERT INTO open_sales SELECT request_id, slip, sold_at, 1, 1, 1 FROM slips WHERE open_since IS NOT NULL ORDER BY sequence;
    CREATE TABLE found_sales (
        sale_id TEXT PRIMARY KEY,
        program TEXT NOT NULL,
        product TEXT NOT NULL,
        quantity TEXT NOT NULL,
        sold_at REAL NOT NULL
    );
    CREATE TABLE visits (
        sale_id TEXT PRIMARY KEY,
        program TEXT NOT NULL,
        holder BLOB NOT NULL,
        sold_at REAL NOT NULL,
        lines TEXT NOT NULL,
        kept_until REAL NOT NULL,
        taken_over INTEGER NOT NULL
    );
    CREATE INDEX visits_by_holder ON visits (program, holder);
    CREATE INDEX visits_by_end ON visits (kept_until);
    CREATE TABLE allowances (
        program TEXT NOT NULL,
        holder BLOB NOT NULL,
        verdict BLOB NOT NULL,
        kept_until REAL NOT NULL,
        PRIMARY KEY (program, holder)
    );
    CREATE INDEX allowances_by_end ON allowances (kept_until);
    """,
)

FORMAT = len(_STEPS)

# An earlier release ignores these, so they need no new format.
_ADDITIONS = """
    CREATE TABLE IF NOT EXISTS denials (
        key BLOB PRIMARY KEY,
        asked TEXT NOT NULL,
        reason TEXT NOT NULL,
        answer BLOB NOT NULL,
        kept_until REAL NOT NULL
    );
    CREATE INDEX IF NOT EXISTS denials_by_end ON denials (kept_until)
"""


def convert(database: sqlite3.Connection, present: int) -> None:
    """Brings a journal from its present format, or from 0 if it is empty, to `FORMAT`, inside the caller's transaction."""
    if present < FORMAT:
        database.create_function("sold_at_of", 1, lambda slip: Slip.FromString(slip).sold_at.seconds)
        # `executescript` would commit first, and let another process convert it too.
        for statement in f"{''.join(_STEPS[present:])} PRAGMA user_version = {FORMAT}".split(";"):
            database.execute(statement)
    for statement in _ADDITIONS.split(";"):
        database.execute(statement)
