// A store that checks everything that a deployer's transaction wrote before it commits. Handlers cannot bypass it, and
// nothing can change between the check and the write.

import { equalValues } from "../../../proto/base/equal.ts";
import { requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { Store, StoreEvent } from "../../persistence/store/store.ts";
import { PENDING_VERSION } from "../../persistence/store/transaction.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { withUpdate } from "../../persistence/store/with-update.ts";
import { checkFile, checkNetwork, checkService } from "./changes.ts";
import { checkQuotas } from "./quotas/check.ts";
import { Review } from "./review.ts";
import { changeOfService } from "./service-change.ts";

/** `admit` is a further check, on the state before each write. */
export function guardedStore(store: Store, user: NormalizedUser, admit?: (view: ReadTx) => void): Store {
  const update: Store["update"] = (write, origin) =>
    store.update((tx) => {
      admit?.(tx);
      const mark = tx.mark();
      const result = write(tx);
      checkWrites(tx, user, tx.eventsSince(mark));
      return result;
    }, origin);
  return withUpdate(store, update);
}

/** Throws PermissionDenied unless the user may make all of these changes. */
export function checkWrites(view: ReadTx, user: NormalizedUser, events: readonly StoreEvent[]): void {
  const review = new Review(view, user, withoutServiceWrites(view, events));
  for (const event of events) checkEvent(review, event);
  const changes = events.flatMap((event) => (event.kind === "service" ? changeOfService(event) : []));
  checkQuotas(review, changes);
  review.finish("make this change");
}

/** A spec that was just written must not count as one that the user already runs. */
function withoutServiceWrites(view: ReadTx, events: readonly StoreEvent[]): ReadTx {
  const written = new Set(events.map(({ object }) => object.id));
  const isKept = ({ id }: { readonly id: string }): boolean => !written.has(id);
  const earlier = events.flatMap((event) => (event.kind === "service" ? (event.old ?? []) : []));
  return {
    ...view,
    services: { ...view.services, all: () => [...view.services.all().filter(isKept), ...earlier] },
    revisions: { ...view.revisions, byService: (id) => view.revisions.byService(id).filter(isKept) },
  };
}

function checkEvent(review: Review, event: StoreEvent): void {
  const { user, view } = review;
  const isRemoved = event.action === "remove";
  // The steps themselves were checked as a whole, by stack.ts, or remove the stack's own objects.
  const requireDeployment = (id: string | undefined): void => requireStack(user, view.deployments.get(id ?? "")?.stack);
  const requireService = (id: string): void => {
    const spec = view.services.get(id)?.spec;
    review.about(`service ${spec?.name ?? id}`, () => review.requireOwned(spec ?? { labels: {} }));
  };
  switch (event.kind) {
    case "service":
      checkService(review, changeOfService(event));
      break;
    case "network":
      checkNetwork(review, { before: event.old?.spec, after: isRemoved ? undefined : event.object.spec });
      break;
    case "secret":
    case "config":
      checkFile(review, { noun: event.kind, before: event.old, after: isRemoved ? undefined : event.object });
      break;
    case "deployment":
    case "expiration":
    case "stackEnvironment":
    case "stackProject":
    case "stackProtection":
    case "stackVersion":
    case "trashedObject":
    case "trashItem":
      requireStack(user, event.object.stack);
      break;
    case "deploymentStep":
      requireDeployment(event.object.deploymentId);
      break;
    case "volumeRestore":
    case "volumeJob":
      checkRewind(review, event);
      break;
    case "revision":
    case "fileVersion":
      checkDependent(review, event);
      break;
    case "registryCredential": {
      const { deploymentId, serviceId } = event.object;
      if (serviceId === "") requireDeployment(deploymentId);
      else requireService(serviceId);
      break;
    }
    case "cluster": {
      // The first use of a feature raises the format level.
      const rest = { needsLevel: 0, meta: undefined };
      if (!equalValues({ ...event.old, ...rest }, { ...event.object, ...rest }))
        review.adminOnly("changing the cluster");
      break;
    }
    default:
      review.adminOnly(`changing a ${event.kind}`);
  }
}

/** Only a rollback with data begins restores here, and it admits only the volumes with its stack's label. */
function checkRewind(review: Review, event: StoreEvent & { readonly kind: "volumeJob" | "volumeRestore" }): void {
  const { deployments, volumeRestores } = review.view;
  const restore = event.kind === "volumeJob" ? volumeRestores.get(event.object.ownerId) : event.object;
  const deployment = event.action === "create" ? deployments.get(restore?.groupId ?? "") : undefined;
  if (deployment?.rewind === undefined) review.adminOnly(`changing a ${event.kind}`);
  else requireStack(review.user, deployment.stack);
}

/** Revisions and contents are written only together with their owner, which is checked itself. */
function checkDependent(review: Review, event: StoreEvent & { readonly kind: "revision" | "fileVersion" }): void {
  const { configs, deploymentSteps, secrets, services } = review.view;
  const id = event.kind === "revision" ? event.object.serviceId : event.object.fileId;
  const owner = services.get(id) ?? secrets.get(id) ?? configs.get(id) ?? deploymentSteps.get(id);
  if (owner?.meta.version !== PENDING_VERSION) review.adminOnly(`changing a ${event.kind}`);
}
