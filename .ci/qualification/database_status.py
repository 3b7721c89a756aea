"""Prints version and configuration of the FoundationDB in FDB_CLUSTER_FILE, or why it cannot be used. It runs in a
process of its own, so that it finds `libfdb_c.so` in the same way as the server."""

import ctypes
import json
import os
import sys
import threading

API_VERSION = 730
STATUS_KEY = b"\xff\xff/status/json"
# FDB_TR_OPTION_TIMEOUT in fdb_c_options.g.h.
TIMEOUT_OPTION = 500
TIMEOUT_MS = 60_000


def read_status() -> bytes:
    library = ctypes.CDLL("libfdb_c.so")
    library.fdb_get_error.restype = ctypes.c_char_p
    library.fdb_transaction_get.restype = ctypes.c_void_p

    def check(error: int) -> None:
        if error:
            raise OSError(library.fdb_get_error(error).decode())

    check(library.fdb_select_api_version_impl(API_VERSION, API_VERSION))
    check(library.fdb_setup_network())
    network = threading.Thread(target=library.fdb_run_network)
    network.start()
    try:
        database = ctypes.c_void_p()
        check(library.fdb_create_database(os.fsencode(os.environ["FDB_CLUSTER_FILE"]), ctypes.byref(database)))
        transaction = ctypes.c_void_p()
        check(library.fdb_database_create_transaction(database, ctypes.byref(transaction)))
        check(library.fdb_transaction_set_option(transaction, TIMEOUT_OPTION, TIMEOUT_MS.to_bytes(8, "little"), 8))
        future = ctypes.c_void_p(library.fdb_transaction_get(transaction, STATUS_KEY, len(STATUS_KEY), 0))
        check(library.fdb_future_block_until_ready(future))
        is_present = ctypes.c_int()
        value = ctypes.c_void_p()
        length = ctypes.c_int()
        check(library.fdb_future_get_value(future, ctypes.byref(is_present), ctypes.byref(value), ctypes.byref(length)))
        return ctypes.string_at(value, length.value) if is_present else b"{}"
    finally:
        library.fdb_stop_network()
        network.join()


def describe(status: bytes) -> str:
    """Raises an error unless server processes report their version, which the test double does not."""
    cluster = json.loads(status).get("cluster", {})
    processes = cluster.get("processes", {}).values()
    versions = sorted({process["version"] for process in processes if "version" in process})
    if not versions:
        raise OSError("no process reports its version")
    configuration = cluster.get("configuration", {})
    details = [f"{len(processes)} {'process' if len(processes) == 1 else 'processes'}"]
    details += [f"`{configuration[name]}`" for name in ("redundancy_mode", "storage_engine") if name in configuration]
    return f"FoundationDB {' and '.join(versions)} ({', '.join(details)})"


if __name__ == "__main__":
    try:
        print(describe(read_status()))
    except OSError as error:
        sys.exit(f"cannot read the status of FoundationDB: {error}")
