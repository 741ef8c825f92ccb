"""The latencies that are read from the output of ping, in the forms of several systems and languages."""

import re
from pathlib import Path

import pytest

from gossim import InputError
from gossim.readers.network.link_tests import read_links
from gossim.readers.network.ping import MARKERS
from gossim.readers.text.cells import decode_file
from support import logs

A, B, C = "192.0.2.1", "192.0.2.2", "192.0.2.3"
A6, B6 = "2001:db8::1", "2001:db8::"


def read(text, encoding="utf-8"):
    """Return the round-trip time of each link in ms, and the account."""
    Path("ping.txt").write_text(text, encoding=encoding)
    links, (account,) = read_links(["ping.txt"], are_latencies=True)
    return {ends: round(2000 * seconds, 9) for ends, seconds in links.values.items()}, account


FORMS = {
    "iputils": ("PING b.example ({b}) from {a} eth0: 56(84) bytes of data.",
                "64 bytes from b.example ({b}): icmp_seq={n} ttl=64 time={t}.0 ms", "utf-8"),
    "busybox": ("PING {b} ({b}) from {a}: 56 data bytes", "64 bytes from {b}: seq={n} ttl=64 time={t}.000 ms", "utf-8"),
    "timestamps": ("PING {b} ({b}) from {a} : 56(84) bytes of data.",
                   "[1700000000.5] 64 bytes from {b}: icmp_seq={n} ttl=64 time={t} ms", "utf-8"),
    "microseconds": ("PING {b} ({b}) from {a} : 56(84) bytes of data.",
                     "64 bytes from {b}: icmp_seq={n} ttl=64 time={t}000 usec", "utf-8"),
    "french": ("PING {b} ({b}) de {a} : 56(84) octets de données.",
               "64 octets de {b} : icmp_seq={n} ttl=64 temps={t},0 ms", "utf-8"),
    "ukrainian": ("ПІНГ {b} ({b}) з {a} : 56(84) байтів даних.",
                  "64 байтів від {b}: icmp_seq={n} ttl=64 час={t}.0 мс", "utf-8"),
    "japanese": ("PING {b} ({b}) 送信元 {a} : 56(84) バイトのデータ",
                 "64 バイト応答 送信元 {b}: icmp_seq={n} ttl=64 時間={t}.0ミリ秒", "utf-8"),
    "windows": ("Pinging b.example [{b}] from {a} with 32 bytes of data:",
                "Reply from {b}: bytes=32 time={t}ms TTL=128", "utf-16"),
    "windows_italian": ("Esecuzione di Ping {b} da {a} con 32 byte di dati:",
                        "Risposta da {b}: byte=32 durata={t}ms TTL=128", "cp850"),
    "windows_french": ("Envoi d'une requête 'Ping'  {b} de {a} avec 32 octets de données\xa0:",
                       "Réponse de {b}\xa0: octets=32 temps={t} ms TTL=128", "cp850"),
    "windows_russian": ("Обмен пакетами с {b} из {a} с 32 байтами данных:",
                        "Ответ от {b}: число байт=32 время={t}мс TTL=128", "cp866"),
    "windows_japanese": ("{a} から {b} に ping を送信しています 32 バイトのデータ:",
                         "{b} からの応答: バイト数 =32 時間 ={t}ms TTL=128", "cp932"),
    "windows_chinese": ("正在 Ping {b} 从 {a} 具有 32 字节的数据:",
                        "来自 {b} 的回复: 字节=32 时间={t}ms TTL=128", "gbk"),
}  # fmt: skip
FORMS_IPV6 = {
    "iputils6": ("PING b(b ({b})) from {a} : 56 data bytes",
                 "64 bytes from b ({b}): icmp_seq={n} ttl=64 time={t} ms", "utf-8"),
    "busybox6": ("PING {b} ({b}) from {a}: 56 data bytes", "64 bytes from {b}: seq={n} ttl=64 time={t} ms", "utf-8"),
    "macos6": ("PING6(56=40+8+8 bytes) {a} --> {b}", "16 bytes from {b}, icmp_seq={n} hlim=64 time={t} ms", "utf-8"),
    "windows6": ("Ping wird ausgeführt für {b} von {a} mit 32 Bytes Daten:", "Antwort von {b}: Zeit={t}ms", "cp850"),
}  # fmt: skip


@pytest.mark.parametrize("form", FORMS | FORMS_IPV6)
def test_each_direction_has_its_ends_and_its_mean(folder, form):
    start, reply, encoding = (FORMS | FORMS_IPV6)[form]
    first, second = (A, B) if form in FORMS else (A6, B6)
    lines = []
    for a, b, times in [(first, second, (11, 12, 16)), (second, first, (40, 41))]:
        lines.append(start.format(a=a, b=b))
        lines += [reply.format(b=b, n=n, t=t) for n, t in enumerate(times)]
    assert read("\n".join(lines), encoding)[0] == {(first, second): 13, (second, first): 40.5}
    assert any(re.search(marker, decode_file("ping.txt")) for marker in MARKERS)


@pytest.mark.parametrize(
    "summary",
    [
        "rtt min/moy/max/mdev = 1,250/2,500/9,000/0,100 ms",
        "rtt en düşük/ortalama/en yüksek/mdev = 1.250/2.500/9.000/0.100 ms, pipe 2, ipg/ewma 7.000/8.000 ms",
        "rtt 最小/平均/最大/mdev = 1.250/2.500/9.000/0.100ミリ秒",
        "round-trip min/avg/max/stddev = 2.500/2.500/2.500/nan ms",
        "round-trip min/avg/max = 1250/2500/9000 us",
    ],
)
def test_a_summary_alone_gives_the_mean(folder, summary):
    assert [*read(summary)[0].values()] == [2.5]


@pytest.mark.parametrize("time", ["1,234.5 ms", "1e3 ms", "-5 ms", "12", "12 m", "12 ticks", "1.2.3 ms"])
def test_a_time_is_read_whole_with_its_unit_or_not_at_all(folder, time):
    line = f"64 bytes from {B}: icmp_seq=2 ttl=64 time={time}"
    with pytest.raises(InputError, match=re.escape(line)):
        read(line)
    values, account = read(f"64 bytes from {B}: icmp_seq=1 ttl=64 time=7 ms\n{line}")
    assert [*values.values()] == [7]
    assert line in account.warnings[0]


def test_duplicates_errors_and_other_programs_are_not_replies(folder):
    values, account = read(
        f"64 字节，来自 {B}: icmp_seq=1 ttl=64 时间=4.00 毫秒\n"
        f"64 字节，来自 {B}: icmp_seq=1 ttl=64 时间=90.0 毫秒 (重复!)\n"
        f"来自 {C} icmp_seq=2 目标主机不可达\n"
        f"rank 0 on {B}: step_time=800 ms\n"
        "fwd/bwd/opt = 10/20/30 ms\n"
    )
    assert [*values.values()] == [4]
    assert account.drops() == ["dropped: 1 row of duplicate replies"]
    assert account.warnings == [
        "ping.txt: the unit '毫秒' is read as milliseconds, which ping prints in every language"
    ]


@pytest.mark.parametrize(
    "statistics",
    [
        "4 packets transmitted, 3 received, 25% packet loss, time 3004ms",
        "4 paquets transmis, 3 reçus, 25 % paquets perdus, temps 3004 ms",
        "4 paket iletildi, 3 alındı, %25 paket kaybı",  # codespell:ignore paket
        "Ping-Statistik für fe80::1%12:\n    Pakete: Gesendet = 4, Empfangen = 3, Verloren = 1\n    (25% Verlust),",
        "    Paquets : envoyés = 4, reçus = 3, perdus = 1 (perte 25%),",
    ],
)
def test_lost_packets_are_reported_in_any_language(folder, statistics):
    _, account = read(f"Antwort von {B}: Bytes=32 Zeit=5ms TTL=64\n{statistics}\n")
    assert ["25% of the packets" in warning for warning in account.warnings] == [True]


@pytest.mark.parametrize("reply", ["64 bytes from {}: seq=1 ttl=64 time=7 ms", "Reply from {}: time=7ms TTL=64"])
def test_fields_that_a_script_adds_are_not_the_time(folder, reply):
    assert [*read(f"elapsed=5s {reply.format(B)} jitter=3 ms")[0].values()] == [7]


@pytest.mark.parametrize(("time", "expected"), [("tiempo<1m", 1), ("time<10ms", 10)])
def test_a_time_below_the_resolution_is_reported(folder, time, expected):
    values, account = read(f"Respuesta desde {B}: bytes=32 {time} TTL=128")
    assert [*values.values()] == [expected]
    assert "may be much lower" in account.warnings[0]


def test_a_translated_run_without_replies_is_rejected(folder):
    with pytest.raises(InputError, match=f"no reply from {C}"):
        read(logs.ping(4) + f"Esecuzione di Ping {C} con 32 byte di dati:\nRichiesta scaduta.\n(100% persi),")


def test_the_replies_of_parallel_runs_are_not_pooled(folder):
    near = logs.ping(2, 2, source=A, target=B).splitlines()
    far = logs.ping(80, 80, source=A, target=C).splitlines()
    values, _ = read("\n".join([*near[:2], *far[:2], near[2], far[2], *near[3:], *far[3:]]))
    assert set(values.values()) == {2, 80}
    assert (values[A, B], values[A, C]) == (2, 80)


def test_a_machine_that_pings_itself_is_named_at_both_ends(folder):
    assert read(logs.ping(1, source=A, target=A))[0] == {(A, A): 1}
