"""The machine's data: part of Debian, documents, pictures, a database and logs, all valid in their formats."""

import contextlib
import io
import os
import sqlite3
import struct
import zipfile
import zlib
from pathlib import Path

HOME, DEBIAN, LOG = Path("/home/anna"), Path("/srv/debian"), Path("/var/log/syslog")
SOURCES = f"{HOME} {DEBIAN} /var/log /var/lib/shop"
WORDS = ["the", "invoice", "for", "our", "meeting", "is", "due", "on", "Monday", "please", "send", "a", "draft"]


def below(top, pattern="*"):
    return sorted(path for path in Path(top).rglob(pattern) if not path.is_symlink() and path.is_file())


def contents(top):
    return {path.relative_to(top): path.read_bytes() for path in below(top)}


def sample(debian):
    chosen = []
    for top, count in ("etc", 40), ("usr/share/doc", 40), ("usr/bin", 20):
        small = [path for path in below(Path(debian, top)) if path.stat().st_size < 50_000]
        chosen += small[:: max(1, len(small) // count)][:count]
    assert chosen, f"{debian} is no Debian tree"
    return {path.relative_to(debian): path.read_bytes() for path in chosen}


def write(m, path, data):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    os.utime(path, (m.now, m.now))


def txt(rng):
    lines = range(rng.randint(30, 250))
    return "".join(f"{' '.join(rng.choices(WORDS, k=9))} {rng.getrandbits(24)}\n" for _ in lines).encode()


def odt(rng):
    kind, urn = "application/vnd.oasis.opendocument.text", "urn:oasis:names:tc:opendocument:xmlns"
    with zipfile.ZipFile(out := io.BytesIO(), "w") as archive:
        archive.writestr(zipfile.ZipInfo("mimetype"), kind)
        archive.writestr(zipfile.ZipInfo("META-INF/manifest.xml"), f"""<m:manifest xmlns:m="{urn}:manifest:1.0">
            <m:file-entry m:full-path="/" m:media-type="{kind}"/>
            <m:file-entry m:full-path="content.xml" m:media-type="text/xml"/></m:manifest>""", zipfile.ZIP_DEFLATED)
        archive.writestr(zipfile.ZipInfo("content.xml"), f"""<document-content xmlns="{urn}:office:1.0"><body><text>
            <p xmlns="{urn}:text:1.0">{(txt(rng) + txt(rng)).decode()}</p></text></body></document-content>""",
                         zipfile.ZIP_DEFLATED)
    return out.getvalue()


def pdf(rng):
    page = zlib.compress(b"BT /F 3 Tf 3 TL 20 820 Td (%s)' ET" % txt(rng).replace(b"\n", b")' ("))
    font = b"/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Courier>>>>>>"
    objects = [b"<</Type/Catalog/Pages 2 0 R>>", b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
               b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents 4 0 R%s>>" % font,
               b"<</Filter/FlateDecode/Length %d>>\nstream\n%s\nendstream" % (len(page), page)]
    out, table = b"%PDF-1.4\n", b"xref\n0 5\n0000000000 65535 f \n"
    for n, body in enumerate(objects, 1):
        table += b"%010d 00000 n \n" % len(out)
        out += b"%d 0 obj\n%s\nendobj\n" % (n, body)
    return out + table + b"trailer\n<</Size 5/Root 1 0 R>>\nstartxref\n%d\n%%%%EOF\n" % len(out)


def png(rng):
    """As incompressible as a photograph."""
    side = rng.randint(50, 90)
    pixels = zlib.compress(b"".join(b"\0" + rng.randbytes(3 * side) for _ in range(side)))
    chunks = b"IHDR" + struct.pack(">IIBB3x", side, side, 8, 2), b"IDAT" + pixels, b"IEND"
    return b"\x89PNG\r\n\x1a\n" + b"".join(struct.pack(f">I{len(c)}sI", len(c) - 4, c, zlib.crc32(c)) for c in chunks)


def add(m, folder, make, count):
    for n in range(count):
        write(m, HOME / folder / f"{m.days}-{n}.{make.__name__}", make(m.rng))


def sql(m, script):
    with contextlib.closing(sqlite3.connect("/var/lib/shop/shop.db")) as database:
        database.create_function("token", 0, lambda: m.rng.randbytes(200))
        database.executescript(script)


def routine(m):
    write(m, LOG, LOG.read_bytes() + txt(m.rng))
    sql(m, "INSERT INTO orders VALUES ('new', token());" * 20)


def populate(m, debian):
    for path, data in debian.items():
        write(m, DEBIAN / path, data)
    for folder, make, count in ("notes", txt, 120), ("letters", odt, 40), ("bills", pdf, 30):
        add(m, f"documents/{folder}", make, count)
    add(m, "pictures", png, 80)
    write(m, LOG, txt(m.rng))
    os.makedirs("/var/lib/shop")
    sql(m, "BEGIN; CREATE TABLE orders (state, token);" + "INSERT INTO orders VALUES ('new', token());" * 2000 + "END")
