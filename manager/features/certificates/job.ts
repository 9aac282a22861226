// One attempt to obtain a host's certificate. Its writes happen only while the host still wants what it is obtaining.

import type { Clock } from "../../../proto/base/clock.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Certificate } from "../../../proto/gen/certificates.ts";
import type { AcmeDns, RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { dnsFor } from "../../../proto/model/routes/acme-dns.ts";
import type { NormalizedCertificate } from "../../../proto/model/routes/certificates.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import type { Bundle } from "../../mechanisms/routing/certificates/bundle.ts";
import { NO_ORDER, acmeOf, currentOrigin, currentSettings } from "../../mechanisms/routing/certificates/origin.ts";
import { type FailureKind, renewalTime } from "../../mechanisms/routing/certificates/schedule.ts";

export interface JobDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
}

/** The route or the settings changed during an attempt. */
export class Superseded extends Error {
  override readonly name = "Superseded";
}

/** A failure to store and show to users. */
export class AttemptFailed extends Error {
  override readonly name = "AttemptFailed";
  readonly kind: FailureKind;
  /** The order can never succeed. */
  readonly endsOrder: boolean;

  constructor(message: string, about: { readonly kind: FailureKind; readonly endsOrder?: boolean }) {
    super(message);
    this.kind = about.kind;
    this.endsOrder = about.endsOrder ?? false;
  }
}

export class Job {
  readonly id: string;
  readonly host: string;
  readonly source: RouteConfig_Tls;
  readonly settings: string;
  /** Undefined for HTTP-01. */
  readonly dns: AcmeDns | undefined;
  readonly signal: AbortSignal;
  readonly #deps: JobDeps;

  constructor(deps: JobDeps, { host, id, source }: Certificate, signal: AbortSignal) {
    [this.#deps, this.id, this.host, this.source, this.signal] = [deps, id, host, source, signal];
    this.settings = currentSettings(deps.store.view(), this);
    this.dns = dnsFor(acmeOf(deps.store.view()), host);
  }

  /** Throws Superseded. */
  current(view: ReadTx = this.#deps.store.view()): NormalizedCertificate {
    this.signal.throwIfAborted();
    const stored = view.certificates.get(this.id);
    if (stored?.source !== this.source || stored.followsWildcard === true) throw new Superseded();
    if (currentSettings(view, this) !== this.settings) throw new Superseded();
    return stored;
  }

  /** Throws Superseded, also if the host has no route any more. */
  checkUsed(): void {
    if (this.current().unusedSinceMs > 0) throw new Superseded();
  }

  /** Throws Superseded. */
  commit(change: (stored: NormalizedCertificate, tx: WriteTx) => Partial<Certificate>): Promise<void> {
    return this.#deps.store.update((tx) => {
      const stored = this.current(tx);
      tx.certificates.update({ ...stored, ...change(stored, tx), meta: stored.meta });
    });
  }

  /** Ends the order, and replaces the chain that routers serve. */
  commitChain(bundle: Bundle, { checksRenewal }: { readonly checksRenewal: boolean }): Promise<void> {
    const { chainPem, expiresAtMs, keyPem } = bundle;
    const now = this.#deps.clock.now();
    return this.commit((_stored, tx) => ({
      ...NO_ORDER,
      failure: undefined,
      owner: "",
      origin: currentOrigin(tx, this.source),
      chainPem,
      keyPem,
      expiresAtMs,
      issuedAtMs: now,
      warning: undefined,
      renewAtMs: renewalTime(bundle, now),
      renewalCheckAtMs: checksRenewal ? now : 0,
    }));
  }
}
