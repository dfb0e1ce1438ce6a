"""Creates certificates with the `openssl` program, which may be as old as 1.1.1."""

import subprocess
from pathlib import Path


def openssl(*arguments: str | Path) -> None:
    subprocess.run(["openssl", *arguments], check=True, capture_output=True)


def self_signed(directory: Path, name: str, key_options: str) -> Path:
    """Returns the path of a new CA certificate. Its key is beside it, with the suffix `.key`."""
    path = directory / f"{name}.crt"
    subject = ["-subj", f"/CN={name}", "-keyout", path.with_suffix(".key")]
    openssl("req", "-x509", "-nodes", *key_options.split(), *subject, "-out", path)
    return path


def signed_by(ca: Path, name: str, key_options: str, digest: str = "") -> Path:
    """Returns the path of a new certificate for this DNS name. It and its key are beside the CA's."""
    path = ca.with_name(f"{name}.crt")
    request = path.with_suffix(".csr")
    extensions = path.with_suffix(".ext")
    extensions.write_text(f"basicConstraints=CA:FALSE\nsubjectAltName=DNS:{name}\n")
    subject = ["-subj", f"/CN={name}", "-keyout", path.with_suffix(".key")]
    openssl("req", "-new", "-nodes", *key_options.split(), *subject, "-out", request)
    issuer = ["-CA", ca, "-CAkey", ca.with_suffix(".key"), "-CAcreateserial"]
    openssl("x509", "-req", "-in", request, *issuer, *digest.split(), "-extfile", extensions, "-out", path)
    return path
