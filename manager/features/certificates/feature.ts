// Registers the pass, the worker, the calls and the alert of the routes' certificates.

import type { JobDeps } from "./job.ts";
import type { TermBasics, PassBasics, Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { type IssuerOptions, CertificateIssuer } from "./issuer.ts";
import { outside } from "./outside.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { CertificatePass } from "./pass.ts";
import type { Store } from "../../persistence/store/store.ts";
import { asHandler } from "../../mechanisms/calls/handlers.ts";
import { getRouteCa, retryCertificate } from "./handlers.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { certificateTrouble, nextTrouble } from "./health.ts";

interface WorkerDeps extends JobDeps, TermBasics, Pick<IssuerOptions, "routers"> {
  /** If unset, ACME orders fail. */
  readonly acme?: ReturnType<typeof outside> | undefined;
}

export function passes({ newId }: PassBasics): StagedPasses {
  return { certificates: [new CertificatePass(newId)] };
}

export function workers(deps: WorkerDeps): readonly Worker[] {
  const { acme = outside(deps.clock, undefined), logger } = deps;
  return [(signal) => new CertificateIssuer({ ...deps, ...acme, logger: logger.child("certificates") }).run(signal)];
}

export function handlers({ store }: { readonly store: Store }): FeatureHandlers {
  return {
    getRouteCa: asHandler(() => getRouteCa(store.view())),
    retryCertificate: (request) => retryCertificate(store, request),
  };
}

export const alerts: readonly AlertCheck[] = [
  {
    event: "certificate",
    objectType: "certificate",
    find: (view, id, now) => certificateTrouble(view.certificates.get(id), now),
    nextAtMs: (view, id, now) => nextTrouble(view.certificates.get(id), now),
  },
];
