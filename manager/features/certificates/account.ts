// The cluster's ACME accounts. A key is committed before it is registered, and registering it again returns the same
// account, so a leader change never creates a second one.

import { Semaphore } from "../../../proto/base/semaphore.ts";
import { Issuer, Issuer_Kind } from "../../../proto/gen/certificates.ts";
import type { AcmeConfig } from "../../../proto/gen/route-specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type NormalizedIssuer, directoryUrl } from "../../../proto/model/routes/certificates.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { newKeyPem } from "../../mechanisms/ca/route-authority.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { AcmeSession, OpenAcme } from "./acme.ts";
import { AttemptFailed, type Job, type JobDeps, Superseded } from "./job.ts";
import { acmeOf, issuerOf } from "../../mechanisms/routing/certificates/origin.ts";

export interface OpenAccount {
  readonly issuerId: string;
  readonly session: AcmeSession;
}

/** Accounts at earlier directories are retained, because CAs limit new ones. */
const ACCOUNTS_MAX = 8;

export class Accounts {
  readonly #deps: JobDeps & { readonly openAcme: OpenAcme };
  readonly #turn = new Semaphore(1);
  /** The ID of the account that each job used. */
  readonly #used = new WeakMap<Job, string>();

  constructor(deps: JobDeps & { readonly openAcme: OpenAcme }) {
    this.#deps = deps;
  }

  /** Returns a session for the current settings. Registers the account or updates its contact if needed. */
  open(job: Job): Promise<OpenAccount> {
    return this.#turn.run(() => this.#open(job), job.signal);
  }

  /** For an account that the CA no longer knows. The next attempt registers its key again. */
  forget(): Promise<void> {
    return this.#deps.store.update((tx) => {
      const acme = acmeOf(tx);
      const account = acme && accountFor(tx, acme);
      if (account !== undefined) tx.issuers.update({ ...account, accountUrl: "" });
    });
  }

  /** For a deactivated account, whose key can never be used again. The next attempt creates another. */
  discard(job: Job): Promise<void> {
    return this.#deps.store.update((tx) => {
      const account = tx.issuers.get(this.#used.get(job) ?? "");
      if (account !== undefined) tx.issuers.remove(account.id);
    });
  }

  async #open(job: Job): Promise<OpenAccount> {
    const { openAcme, store } = this.#deps;
    job.current();
    const acme = acmeOf(store.view());
    if (acme === undefined) throw new Superseded();
    const account = accountFor(store.view(), acme) ?? (await this.#create(acme));
    const { accountUrl, id: issuerId, key: keyPem } = account;
    this.#used.set(job, issuerId);
    const binding = accountUrl === "" ? bindingOf(store.view(), acme) : undefined;
    const settings = { directoryUrl: account.directoryUrl, caPem: acme.caPem, keyPem, accountUrl, binding };
    const session = await openAcme(settings, job.signal);
    if (accountUrl === "" || account.email !== acme.email) {
      const registered = { accountUrl: await session.register(acme.email), email: acme.email };
      await store.update((tx) => tx.issuers.update({ ...account, ...registered }));
    }
    return { issuerId, session };
  }

  async #create(acme: AcmeConfig): Promise<NormalizedIssuer> {
    const about = { kind: Issuer_Kind.ACME, directoryUrl: directoryUrl(acme), eabKeyId: acme.eabKeyId };
    const account = withMeta(Issuer.create({ ...about, id: newId(this.#deps.random), key: newKeyPem() }));
    return this.#deps.store.update((tx) => {
      const existing = accountFor(tx, acme);
      if (existing !== undefined) return existing;
      for (const { id } of newestFirst(tx).slice(ACCOUNTS_MAX - 1)) tx.issuers.remove(id);
      tx.issuers.create(account);
      return account;
    });
  }
}

/** A binding is needed only to register, so removing it keeps the account. Another key ID means another account. */
function accountFor(view: ReadTx, acme: AcmeConfig): NormalizedIssuer | undefined {
  return newestFirst(view).find(
    (account) => account.directoryUrl === directoryUrl(acme) && ["", account.eabKeyId].includes(acme.eabKeyId),
  );
}

function newestFirst(view: ReadTx): readonly NormalizedIssuer[] {
  const accounts = view.issuers.all().filter(({ kind }) => kind === Issuer_Kind.ACME);
  return accounts.sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
}

function bindingOf(view: ReadTx, { eabKeyId: keyId }: AcmeConfig): { keyId: string; key: string } | undefined {
  if (keyId === "") return undefined;
  const key = issuerOf(view, Issuer_Kind.BINDING)?.key;
  if (key !== undefined) return { keyId, key };
  const message = "the EAB key was not in the backup: run `tsswarm swarm update --acme-eab-key-file FILE`";
  throw new AttemptFailed(message, { kind: "transient" });
}
