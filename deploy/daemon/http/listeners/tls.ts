// Mutual TLS for the Docker API, using the operator's certificates. Cluster certificates are not accepted.

import { X509Certificate, createPrivateKey } from "node:crypto";
import { type Server, createServer } from "node:tls";
import { SwarmError, errorText, invalid } from "../../../../proto/base/errors.ts";
import { readPemFile } from "../../../../proto/base/small-file.ts";
import type { ApiOptions } from "./options.ts";

const HANDSHAKE_MS = 30_000;

/** The returned server does not listen. The caller passes connections to it. Throws InvalidArgument naming the flag. */
export async function openTls(files: NonNullable<ApiOptions["tls"]>): Promise<Server> {
  const ca = await readPem({ flag: "--tlscacert", path: files.tlscacert, kind: "certificate" });
  const cert = await readPem({ flag: "--tlscert", path: files.tlscert, kind: "certificate" });
  const key = await readPem({ flag: "--tlskey", path: files.tlskey, kind: "key" });
  checkKeyPair({ cert, key });
  const clients = { requestCert: true, rejectUnauthorized: true, handshakeTimeout: HANDSHAKE_MS };
  return createServer({ ca: ca.pem, cert: cert.pem, key: key.pem, ...clients });
}

export interface PemFile {
  readonly flag: string;
  readonly path: string;
  readonly kind: "certificate" | "key";
  readonly pem: string;
}

/** Throws InvalidArgument naming the flag. */
export async function readPem(file: Omit<PemFile, "pem">): Promise<PemFile> {
  try {
    const pem = await readPemFile(file.path);
    if (file.kind === "key") createPrivateKey({ key: pem, passphrase: "" });
    else new X509Certificate(pem);
    return { ...file, pem };
  } catch (error) {
    const wanted = file.kind === "key" ? "a key without a passphrase" : "a certificate";
    const message = `${file.flag} ${file.path} must be ${wanted} in PEM format: ${errorText(error)}`;
    throw new SwarmError("InvalidArgument", message, { cause: error });
  }
}

/** Throws InvalidArgument naming the flags. */
export function checkKeyPair({ cert, key }: Readonly<Record<"cert" | "key", PemFile>>): void {
  if (!new X509Certificate(cert.pem).checkPrivateKey(createPrivateKey(key.pem)))
    throw invalid(`${key.flag} ${key.path} does not match ${cert.flag} ${cert.path}`);
}
