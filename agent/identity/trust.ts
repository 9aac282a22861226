// Follows the leader's instructions about roots, and tells it what this node has stored. The leader's record is compared
// with the identity after every change to either, so a lost report or a new leader needs no special care.

import { X509Certificate } from "node:crypto";
import { Backoff } from "../../proto/base/backoff.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import { retry } from "../../proto/base/retry.ts";
import type { NodeCertificate, NodeTrust } from "../../proto/gen/ca-rotation.ts";
import type { ReportNodeCertificateRequest } from "../../proto/gen/ca.ts";
import { keyHashOf, rootDigests } from "../../proto/rpc/roots.ts";
import type { TlsIdentity } from "../../proto/rpc/tls.ts";
import type { IdentityOptions, NodeIdentity } from "./identity.ts";

const RETRY_FIRST_MS = 500;
const RETRY_MAX_MS = 30_000;

/** Calls over a new connection with exactly this identity, which proves that the node has its key. */
export type Reporter = (tls: TlsIdentity, report: ReportNodeCertificateRequest, signal: AbortSignal) => Promise<void>;

export interface TrustOptions extends Pick<IdentityOptions, "clock" | "logger" | "random"> {
  readonly identity: NodeIdentity;
  readonly report: Reporter;
  /** Called once a root is no longer trusted, before the leader learns of it. */
  readonly onRootDropped: () => void;
}

export class TrustFollower {
  readonly #options: TrustOptions;
  readonly #changed: Notifier = new Notifier();
  #latest: { readonly trust: NodeTrust; readonly record: NodeCertificate | undefined } | undefined;

  constructor(options: TrustOptions) {
    this.#options = options;
  }

  /** Takes the contents of a session message. */
  take(trust: NodeTrust | undefined, record: NodeCertificate | undefined): void {
    this.#latest = trust && { trust, record };
    this.#changed.raise();
  }

  /** Rejects with the signal's reason. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, identity, logger, random } = this.#options;
    const delay = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    const onRetry = (error: unknown): void =>
      logger.warn("failed to update the node's root CAs or report its certificate", { error: errorText(error) });
    const unsubscribe = identity.onChange(() => this.#changed.raise());
    try {
      for (;;) {
        await retry({ clock, signal, delay, onRetry }, () => this.#reconcile(signal));
        await this.#changed.wait(signal);
      }
    } finally {
      unsubscribe();
    }
  }

  async #reconcile(signal: AbortSignal): Promise<void> {
    if (this.#latest === undefined) return;
    const { identity, onRootDropped, report } = this.#options;
    const { record, trust } = this.#latest;
    const before = rootDigests(identity.tls.caPem);
    await identity.trust(trust);
    const { info, tls } = identity;
    const stored = { issuerDigest: info.issuerDigest, rootDigests: rootDigests(tls.caPem) };
    if (before.some((digest) => !stored.rootDigests.includes(digest))) onRootDropped();
    const isRecorded =
      record?.keyHashes[0] === keyHashOf(new X509Certificate(tls.certPem).publicKey) &&
      record.issuerDigest === stored.issuerDigest &&
      record.rootDigests.join() === stored.rootDigests.join();
    if (!isRecorded) await report(tls, stored, signal);
  }
}
