// Validates a context file. Errors never quote its content, which includes a private key.

import { X509Certificate, createPrivateKey } from "node:crypto";
import { errorText, invalid } from "../../../proto/base/errors.ts";
import { decodeText } from "../../../proto/base/text-file.ts";
import { parseEndpoint } from "./endpoint.ts";
import type { ContextFile } from "./file.ts";

export const ENDPOINTS_MAX = 64;

export interface StoredContext extends ContextFile {
  readonly description?: string;
  /** The dashboard at which `context login` got it. */
  readonly loginUrl?: string;
  /** The endpoints that the cluster last reported as managers. Only these are dropped when a manager leaves. */
  readonly managers?: readonly string[];
}

export type Credentials = NonNullable<ContextFile["tls"]>;
type Fields = Readonly<Record<string, unknown>>;

/** Accepts JSON or its base64 form. `source` names it in errors. Throws InvalidArgument. */
export function parseContext(bytes: Buffer, source: string): StoredContext {
  const text = decodeText(bytes, `invalid context in ${source}`).trim();
  let fields: unknown;
  try {
    fields = JSON.parse(text.startsWith("{") ? text : decodeText(Buffer.from(text, "base64")));
  } catch {
    throw invalid(
      `invalid context in ${source}: expected the complete output of "tsswarm user create" or "tsswarm context export"`,
    );
  }
  return checkContext(Object(fields) as Fields, source);
}

/** Throws InvalidArgument. */
export function checkContext(
  { description, endpoints, loginUrl, managers, tls, version }: Fields,
  source: string,
): StoredContext {
  try {
    if (typeof version === "number" && version > 1) throw invalid("it is from a newer release: upgrade tsswarm");
    if (version !== 1) throw invalid("it has no version");
    if (!isList(endpoints) || endpoints.length === 0) throw invalid(`it needs 1 to ${ENDPOINTS_MAX} endpoints`);
    const kinds = endpoints.map((url) => parseEndpoint(url).kind);
    if (kinds.includes("unix") && (kinds.length > 1 || !/^(unix:\/\/)?\/./.test(endpoints[0] ?? "")))
      throw invalid("a unix socket needs an absolute path, and must be the only endpoint");
    if (kinds.includes("tcp") && tls === undefined) throw invalid("a tcp:// endpoint needs ca, cert and key");
    return {
      version,
      endpoints,
      ...(tls === undefined ? {} : { tls: checkCredentials(Object(tls) as Fields) }),
      ...(typeof description === "string" && description !== "" ? { description } : {}),
      ...(typeof loginUrl === "string" ? { loginUrl } : {}),
      ...(isList(managers) ? { managers } : {}),
    };
  } catch (error) {
    throw invalid(`invalid context in ${source}: ${errorText(error)}`);
  }
}

/** Throws InvalidArgument. */
export function checkCredentials({ ca, cert, key }: Fields): Credentials {
  const certificate = (pem: string): X509Certificate => new X509Certificate(pem);
  const read = <T>(pem: unknown, parse: (pem: string) => T, problem: string): readonly [string, T] => {
    const text = typeof pem === "string" ? pem : "";
    try {
      return [text, parse(text)];
    } catch {
      throw invalid(`${problem} in PEM format`);
    }
  };
  const [caPem] = read(ca, certificate, "ca must be a certificate");
  const [certPem, own] = read(cert, certificate, "cert must be a certificate");
  const [keyPem, secret] = read(
    key,
    (pem) => createPrivateKey({ key: pem, passphrase: "" }),
    "key must be a private key without a passphrase",
  );
  if (!own.checkPrivateKey(secret)) throw invalid("key does not match cert");
  return { ca: caPem, cert: certPem, key: keyPem };
}

export function expiryOf({ cert }: Credentials): Date {
  return new X509Certificate(cert).validToDate;
}

function isList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.length <= ENDPOINTS_MAX && value.every((each) => typeof each === "string");
}
