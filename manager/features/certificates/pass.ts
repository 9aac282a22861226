// The pass that keeps one Certificate for each host that needs one, and removes those that have long been unused.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { Certificate } from "../../../proto/gen/certificates.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { isWildcard, wildcardOf } from "../../../proto/model/routes/hosts.ts";
import { completionsOf } from "../../../proto/model/service/mode.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { type NewId, type Pass, type StepResult, visit } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { WakeTimes } from "../../mechanisms/passes/wake-times.ts";
import { Claims } from "../../mechanisms/routing/certificates/claims.ts";
import { desiredCertificate } from "../../mechanisms/routing/certificates/desired.ts";
import { CLUSTER } from "../../mechanisms/routing/certificates/own.ts";

const UNUSED_MAX = 1_000;
/** The cost of reading a certificate from secrets, in visited objects. */
const READ_COST = 100;

export class CertificatePass implements Pass {
  readonly name = "certificates";
  readonly #newId: NewId;
  readonly #claims = new Claims();
  readonly #dirtyOwners = new Set<string>();
  readonly #dirtyHosts = new Set<string>();
  /** The hosts whose source is a secret. */
  readonly #ownHosts = new Set<string>();
  readonly #wakes = new WakeTimes();
  #mayHaveTooMany = false;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "service") {
      if ((event.object.spec.routes ?? event.old?.spec.routes) !== undefined) this.#dirtyOwners.add(event.object.id);
      // This may be the DNS job, whose repair ends the backoff.
      if (completionsOf(event.object.spec) === 0 && event.object.specVersion !== event.old?.specVersion)
        for (const host of this.#claims.hosts()) this.#dirtyHosts.add(host);
    } else if (event.kind === "certificate") this.#dirtyHosts.add(event.object.host);
    else if (event.kind === "secret") for (const host of this.#ownHosts) this.#dirtyHosts.add(host);
    else if (event.kind === "cluster" || event.kind === "issuer") {
      this.#dirtyOwners.add(CLUSTER);
      for (const host of this.#claims.hosts()) this.#dirtyHosts.add(host);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    // The index must be complete before a host counts as unused.
    for (const owner of this.#dirtyOwners)
      for (const host of this.#claims.refresh(tx, owner)) this.#dirtyHosts.add(host);
    this.#dirtyOwners.clear();
    this.#wakes.moveDue(now, this.#dirtyHosts);
    this.#queueUnderWildcards();
    const isDone = visit(tx, this.#dirtyHosts, (host) => this.#reconcile(tx, host, { now, limit }));
    return isDone && this.#prune(tx, limit) ? this.#wakes.next() : now;
  }

  /** Hosts depend on their wildcard, so they move to the end of the queue. */
  #queueUnderWildcards(): void {
    if (!this.#dirtyHosts.values().some(isWildcard)) return;
    for (const host of this.#claims.hosts()) {
      if (isWildcard(host) || !this.#dirtyHosts.has(wildcardOf(host))) continue;
      this.#dirtyHosts.delete(host);
      this.#dirtyHosts.add(host);
    }
  }

  #reconcile(tx: WriteTx, host: string, { limit, now }: { readonly now: UnixMs; readonly limit: number }): StepResult {
    const [stored] = tx.certificates.byHost(host);
    const claims = this.#claims.on(tx, host);
    const { certificate, wakeAtMs } = desiredCertificate(tx, stored ?? Certificate.create({ host }), claims, now);
    const isOwn = certificate?.source === RouteConfig_Tls.SECRET;
    this.#ownHosts[isOwn ? "add" : "delete"](host);
    if (wakeAtMs === undefined) this.#wakes.delete(host);
    else this.#wakes.set(host, wakeAtMs);
    if (certificate !== undefined && certificate.unusedSinceMs > 0) this.#mayHaveTooMany = true;
    if (equalValues(certificate, stored)) return claims.length;
    const id = stored?.id ?? this.#newId();
    if (!tx.fits(limit, [{ ...certificate, id }])) return "full";
    if (certificate === undefined) tx.certificates.remove(id);
    else tx.certificates[stored === undefined ? "create" : "update"](withMeta({ ...certificate, id }));
    return isOwn ? READ_COST : claims.length;
  }

  /** Removes the longest unused ones. Returns false if the transaction is full. */
  #prune(tx: WriteTx, limit: number): boolean {
    if (this.#mayHaveTooMany && tx.certificates.count() > UNUSED_MAX) {
      const unused = tx.certificates.all().filter((each) => each.unusedSinceMs > 0 && each.dnsRecords.length === 0);
      for (const { id } of unused.sort((a, b) => b.unusedSinceMs - a.unusedSinceMs).slice(UNUSED_MAX)) {
        if (!tx.fits(limit, [{ id }])) return false;
        tx.certificates.remove(id);
      }
    }
    this.#mayHaveTooMany = false;
    return true;
  }
}
