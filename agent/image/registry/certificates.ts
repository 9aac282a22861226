// TLS settings for registries: the system's CAs, plus the CAs and client certificates in Docker's per-registry
// directory (/etc/docker/certs.d/HOST[:PORT]).

import { createHash } from "node:crypto";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { type SecureContext, createSecureContext, rootCertificates } from "node:tls";
import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { SwarmError, causedBy, hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { readPemFile } from "../../../proto/base/small-file.ts";

export interface TlsSettings {
  /** Identical for identical files. */
  readonly id: string;
  readonly context: SecureContext;
  /** If false, the server's certificate is not verified. */
  readonly isVerified: boolean;
}

interface ClientPair {
  readonly cert: string;
  readonly key: string;
}

interface CertificateDirectory {
  readonly authorities: readonly string[];
  readonly pairs: readonly ClientPair[];
}

const NOTHING: CertificateDirectory = { authorities: [], pairs: [] };

/** The CA bundles of Debian, Fedora, SUSE and Alpine. The first one that exists is used. */
const SYSTEM_FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const CONTEXTS_MAX = 100;

export class Certificates {
  readonly #dir: string;
  readonly #isAnonymous: boolean;
  #system: Promise<string> | undefined;
  /**
   * Cached, because creating a context takes tens of milliseconds. Invariant: at most CONTEXTS_MAX, the oldest is
   * evicted first.
   */
  readonly #made = new BoundedMap<string, TlsSettings>(CONTEXTS_MAX);

  /** With `isAnonymous`, no client certificate is presented. */
  constructor(dir: string, { isAnonymous = false }: { readonly isAnonymous?: boolean } = {}) {
    this.#isAnonymous = isAnonymous;
    this.#dir = dir;
  }

  /**
   * Uses the system's CAs and the directory for `host`, which is reread so that new certificates apply immediately.
   * Throws FailedPrecondition if a client certificate or its key is missing.
   */
  async verified(host?: string): Promise<TlsSettings> {
    this.#system ??= systemAuthorities();
    const system = await this.#system;
    const { authorities, pairs } = host === undefined ? NOTHING : await this.#read(host);
    const ca = [system, ...authorities];
    return this.#remember(["verified", ...authorities], pairs, (own) => ({
      isVerified: true,
      // As with Docker, a file may hold an intermediate CA or the server's own certificate.
      context: createSecureContext({ ca, allowPartialTrustChain: true, ...own }),
    }));
  }

  /** Skips server verification, but still presents the client certificates in the directory for `host`. */
  async unverified(host: string): Promise<TlsSettings> {
    const { pairs } = await this.#read(host);
    return this.#remember(["unverified"], pairs, (own) => ({ isVerified: false, context: createSecureContext(own) }));
  }

  #remember(
    kind: readonly string[],
    pairs: readonly ClientPair[],
    make: (own: { readonly cert: string[]; readonly key: string[] }) => Omit<TlsSettings, "id">,
  ): TlsSettings {
    const id = createHash("sha256")
      .update(JSON.stringify([kind, pairs]))
      .digest("hex");
    const own = { cert: pairs.map(({ cert }) => cert), key: pairs.map(({ key }) => key) };
    const settings = this.#made.get(id) ?? { id, ...make(own) };
    this.#made.set(id, settings);
    return settings;
  }

  async #read(host: string): Promise<CertificateDirectory> {
    const directory = join(this.#dir, host);
    const names = await readdir(directory).catch((error: unknown): string[] => {
      if (hasErrno(error, "ENOENT", "ENOTDIR")) return [];
      throw unreadable(directory, error);
    });
    const read = (name: string): Promise<string> =>
      readPemFile(join(directory, name)).catch((error: unknown) => {
        throw unreadable(join(directory, name), error);
      });
    const half = (name: string, other: string): SwarmError =>
      preconditionError(
        `missing ${other} for client certificate ${join(directory, name)}: put ${other} next to it, or rename it to *.crt if it is a CA certificate`,
      );
    const pairs: ClientPair[] = [];
    for (const name of names.filter((each) => each.endsWith(".cert")).sort()) {
      const key = name.replace(/cert$/, "key");
      if (!names.includes(key)) throw half(name, key);
      pairs.push({ cert: await read(name), key: await read(key) });
    }
    for (const name of names.filter((each) => each.endsWith(".key"))) {
      const cert = name.replace(/key$/, "cert");
      if (!names.includes(cert)) throw half(name, cert);
    }
    const authorities = await Promise.all(names.filter((name) => name.endsWith(".crt")).map(read));
    return { authorities, pairs: this.#isAnonymous ? [] : pairs };
  }
}

/** Returns the CAs as PEM. Falls back to Node's built-in list if the system has none. */
export async function systemAuthorities(): Promise<string> {
  for (const file of SYSTEM_FILES) {
    try {
      return await readFile(file, "utf8");
    } catch (error) {
      if (!hasErrno(error, "ENOENT", "ENOTDIR")) throw unreadable(file, error);
    }
  }
  return rootCertificates.join("\n");
}

function unreadable(path: string, error: unknown): SwarmError {
  return causedBy(error, "FailedPrecondition", `cannot read ${path}`);
}
