"""Gateways that are reached by name, or through an HTTP proxy."""

import selectors
import socket
import socketserver
import threading
from dataclasses import replace

import pytest
from scripted import CITIZEN

import quorate
from quorate import _limits as limits


class NameServer:
    """Takes the place of the system's resolver."""

    def __init__(self):
        self.addresses = ["127.0.0.1"]
        self.is_answering = threading.Event()
        self.is_answering.set()
        self.asked = []

    def getaddrinfo(self, host, port, **_):
        self.asked.append(host)
        self.is_answering.wait()
        if not self.addresses:
            raise socket.gaierror(socket.EAI_NONAME, "no such name")
        return [
            (socket.AF_INET6, 1, 6, "", (it, port, 0, 0)) if ":" in it else (socket.AF_INET, 1, 6, "", (it, port))
            for it in self.addresses
        ]


@pytest.fixture
def names(monkeypatch):
    server = NameServer()
    monkeypatch.setattr(socket, "getaddrinfo", server.getaddrinfo)
    yield server
    server.is_answering.set()


@pytest.fixture
def by_name(context, gateways):
    addresses = [it.address.replace("127.0.0.1", f"gateway-{number}.test") for number, it in enumerate(gateways, 1)]
    return replace(quorate.Context.load(context), gateways=addresses)


def test_a_look_up_outlives_its_attempt(by_name, names):
    names.is_answering.clear()
    with quorate.PointOfSale(quorate.Terminal(replace(by_name, gateways=by_name.gateways[:1]), timeout=0.2)) as till:
        assert till.sell(CITIZEN).on_paper
        assert "look-up" in str(till.hand_in().error) and names.asked == ["gateway-1.test"]
        names.is_answering.set()
        till.terminal.timeout = 30
        assert till.hand_in().waiting == 0


def test_a_look_up_without_an_answer_leaves_time_for_the_next_gateway(by_name, names, gateways):
    names.is_answering.clear()
    with quorate.Terminal(replace(by_name, gateways=[by_name.gateways[0], gateways[1].address]), timeout=60) as terminal:
        assert terminal.sell(CITIZEN) and gateways[1].requests("Record")


@pytest.mark.parametrize("is_silent", [True, False])
def test_the_last_addresses_are_used_while_the_name_server_fails(by_name, names, is_silent):
    with quorate.Terminal(by_name, timeout=30) as terminal:
        assert terminal.sell(CITIZEN)
        terminal.close()
        names.addresses = []
        if is_silent:
            names.is_answering.clear()
        assert terminal.sell(CITIZEN) and "gateway-2.test" not in names.asked


def test_a_name_that_has_moved_is_followed_and_each_of_its_addresses_is_tried(by_name, names, monkeypatch):
    names.addresses = ["127.0.0.2"]
    with quorate.Terminal(by_name, timeout=30) as terminal:
        with monkeypatch.context() as patch, pytest.raises(quorate.UnavailableError):
            patch.setattr(limits, "ATTEMPT_SECONDS_MIN", 60)
            terminal.sell(CITIZEN)
        names.addresses = ["::1", "127.0.0.2", "127.0.0.1"]
        assert terminal.sell(CITIZEN)


def test_an_unknown_name_has_recorded_nothing(by_name, names, monkeypatch):
    monkeypatch.setattr(limits, "ATTEMPT_SECONDS_MIN", 60)
    names.addresses = []
    with quorate.Terminal(by_name, timeout=30) as terminal, pytest.raises(quorate.UnavailableError, match="no such name"):
        terminal.sell(CITIZEN)


class Tunnel(socketserver.BaseRequestHandler):
    """Answers CONNECT for the gateways in `server.routes`, and for nothing else."""

    def handle(self):
        head = b""
        while not head.endswith(b"\r\n\r\n") and (more := self.request.recv(1)):
            head += more
        method, target, _ = head.decode().split(" ", 2)
        self.server.asked.append((method, target))
        if target not in self.server.routes:
            self.request.sendall(b"HTTP/1.1 403 Forbidden\r\n\r\n")
            return
        with socket.socket() as gateway, selectors.DefaultSelector() as selector:
            gateway.connect(("127.0.0.1", self.server.routes[target]))
            self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            selector.register(gateway, selectors.EVENT_READ, self.request)
            selector.register(self.request, selectors.EVENT_READ, gateway)
            while True:
                for ready, _ in selector.select():
                    if not (data := ready.fileobj.recv(65536)):
                        return
                    ready.data.sendall(data)


@pytest.fixture
def proxy(by_name):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Tunnel) as server:
        server.daemon_threads, server.asked = True, []
        server.routes = {it: int(it.rpartition(":")[2]) for it in by_name.gateways}
        server.url = f"http://127.0.0.1:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()


def test_the_proxy_of_a_context_looks_up_the_gateways(context, by_name, proxy, names, monkeypatch):
    monkeypatch.setenv("no_proxy", "test,127.0.0.1")
    url = proxy.url.replace("127.0.0.1", "proxy.test")
    context.write_text(f'proxy = "{url}/"\ngateways = {by_name.gateways}\n' + context.read_text().partition("\n")[2])
    del proxy.routes[by_name.gateways[0]]
    with quorate.PointOfSale.open(context, timeout=30) as till:
        assert not till.sell(CITIZEN).on_paper
    assert proxy.asked == [("CONNECT", it) for it in by_name.gateways] and set(names.asked) == {"proxy.test"}


def test_a_proxy_that_refuses_is_named_and_not_bypassed(context, proxy, gateways, monkeypatch):
    monkeypatch.setattr(limits, "ATTEMPT_SECONDS_MIN", 60)
    with quorate.PointOfSale.open(context, timeout=30, proxy=proxy.url) as till:
        assert till.sell(CITIZEN).on_paper
        error = str(till.hand_in().error)
    assert proxy.url in error and "403" in error and not any(it.received for it in gateways)


def test_a_proxy_in_the_environment_is_not_used(terminal, proxy, monkeypatch):
    for name in ("https_proxy", "HTTPS_PROXY", "http_proxy", "grpc_proxy"):
        monkeypatch.setenv(name, proxy.url)
    monkeypatch.setenv("no_proxy", "")
    assert terminal.sell(CITIZEN) and not proxy.asked


def test_an_enrollment_goes_through_its_proxy_and_stores_it(context, by_name, proxy):
    options = {"gateways": by_name.gateways, "ca": context.parent / "ca.pem", "timeout": 30}
    with quorate.Terminal.open(
        quorate.enroll("code", context.parent / "new", proxy=proxy.url, **options), timeout=30
    ) as terminal:
        assert terminal.context.proxy == proxy.url and terminal.sell(CITIZEN)


@pytest.mark.parametrize(
    "url",
    [
        "",
        "proxy.test:3128",
        "https://proxy.test:3128",
        "http://proxy.test",
        "http://proxy.test:70000",
        "http://me:secret@proxy.test:1",
        7,
    ],
)
def test_a_wrong_proxy_is_refused_without_its_password(context, url):
    with pytest.raises(quorate.ContextError, match="http://host:port") as raised:
        quorate.Terminal.open(context, proxy=url)
    assert "secret" not in str(raised.value)
    context.write_text(f"proxy = {url!r}\n{context.read_text()}")
    with pytest.raises(quorate.ContextError, match=r"context\.toml: `proxy`"):
        quorate.Context.load(context)
