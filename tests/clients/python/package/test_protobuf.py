"""The wheel beside the two previous major versions of protobuf, as in an application that other libraries hold back."""

import subprocess
import sys
from pathlib import Path

import pytest
from scripted import ROOT

HERE = Path(__file__).parent
OLDER = [it for it in (HERE / "requirements-older.txt").read_text().splitlines() if it.startswith("protobuf==")]
# Between them, they use every kind of message, the details of errors, and the journal.
TESTS = [
    "test_vectors.py",
    "test_terminal.py::test_a_sale_sends_what_was_asked_for",
    "test_terminal.py::test_an_unknown_outcome_is_not_a_failure",
    "test_point_of_sale.py::test_an_outage_is_bridged_and_handed_in",
    "test_point_of_sale.py::test_the_time_of_a_slip_can_be_corrected",
    "test_extended.py::test_stock_has_decimals",
    "test_visits.py::test_an_own_sale_in_the_last_answer_is_not_subtracted_twice",
    "test_visits.py::test_a_program_in_the_older_form_has_the_same_memory",
    "test_open_sales.py::test_a_settlement_that_no_slip_can_replace_is_a_problem",
    "test_open_sales.py::test_the_open_sales_of_the_site_are_found_from_the_id",
    "test_processes.py::test_results_can_be_pickled",
]


@pytest.mark.parametrize("protobuf", OLDER)
def test_the_wheel_works_beside_an_older_protobuf(protobuf, tmp_path):
    builder = subprocess.check_output([ROOT / ".ci/need", "python-package"], text=True).strip()
    [wheel] = Path(sys.prefix).glob("dist/*.whl")
    subprocess.run([builder, "install_wheel.py", tmp_path, "--wheel", wheel, "--beside", protobuf], cwd=HERE, check=True)
    python = tmp_path / "bin/python"
    imported = [python, "-Werror", "-c", "import quorate, google.protobuf as it; print(it.__version__)"]
    assert f"protobuf=={subprocess.check_output(imported, text=True).strip()}" == protobuf
    subprocess.run([python, "-m", "pytest", "-q", "-p", "no:cacheprovider", *TESTS], cwd=HERE, check=True)
