// Issues a host's certificate from the internal CA, which is created on first use.

import { assert } from "../../../proto/base/assert.ts";
import { Issuer, Issuer_Kind } from "../../../proto/gen/certificates.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedIssuer } from "../../../proto/model/routes/certificates.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { createRoot } from "../../mechanisms/ca/authority.ts";
import { issueForHost } from "../../mechanisms/ca/route-authority.ts";
import { readBundle } from "../../mechanisms/routing/certificates/bundle.ts";
import type { Job, JobDeps } from "./job.ts";
import { issuerOf } from "../../mechanisms/routing/certificates/origin.ts";

const LIFETIME_MS = 90 * 86_400_000;

export async function issueInternal(deps: JobDeps, job: Job): Promise<void> {
  const { certPem, key: keyPem } = issuerOf(deps.store.view(), Issuer_Kind.INTERNAL) ?? (await createCa(deps));
  const bundle = readBundle(await issueForHost(deps, { certPem, keyPem }, { host: job.host, lifetimeMs: LIFETIME_MS }));
  assert(bundle.kind === "bundle", "the internal CA issues usable certificates");
  await job.commitChain(bundle, { checksRenewal: false });
}

async function createCa(deps: JobDeps): Promise<NormalizedIssuer> {
  const id = newId(deps.random);
  // The name is unique, so that a client can trust the CAs of several clusters.
  const { certPem, keyPem: key } = await createRoot(deps, `tsswarm internal CA ${id.slice(0, 12)}`);
  const created = withMeta(Issuer.create({ id, kind: Issuer_Kind.INTERNAL, certPem, key }));
  return deps.store.update((tx) => {
    const existing = issuerOf(tx, Issuer_Kind.INTERNAL);
    if (existing === undefined) tx.issuers.create(created);
    return existing ?? created;
  });
}
