// Compares the digests that services pin with what their tags point to now. It changes nothing.

import { withDeadline } from "../../../proto/base/abort.ts";
import { cached } from "../../../proto/base/cached.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { type CheckImagesResponse, ImageStatus, ImageStatus_State } from "../../../proto/gen/alerts.ts";
import type { ListRequest } from "../../../proto/gen/control.ts";
import { type ServiceImage, imagesOf } from "../../../proto/model/image/mounted-images.ts";
import { parseImageReference, tagOfImage } from "../../../proto/model/image/reference.ts";
import { credentialsForPull } from "../../../proto/model/image/registry-credentials.ts";
import { imageDigestOf, shortImageName } from "../../../proto/model/image/service-image.ts";
import type { QueryTag } from "../../../proto/model/image/tag-query.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isOneOff } from "../../../proto/model/service/one-off.ts";
import { type RegistryRights, mayUseTag } from "../../../proto/model/users/images.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { matchingServices } from "../../lifecycle/services/services.ts";
import type { AdmissionDeps } from "../../lifecycle/users/images/admit.ts";
import { imageRightsOf, trustsRegistry } from "../../lifecycle/users/images/rights.ts";
import { scopeOf } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";

export interface CompareDeps extends Pick<AdmissionDeps, "store" | "clock" | "managerTags"> {
  readonly queryTag?: QueryTag | undefined;
}

interface Subject {
  readonly service: NormalizedService;
  readonly image: ServiceImage;
  /** The viewer or deployer who asks. */
  readonly user: NormalizedUser | undefined;
  /** By registry. It is shared within a check, because each entry costs a scan of all services. */
  readonly trusted: Map<string, boolean>;
}

type Verdict = Pick<ImageStatus, "state"> & Partial<Pick<ImageStatus, "latestDigest" | "reason">>;

const { CURRENT, OUTDATED, SKIPPED, UNKNOWN } = ImageStatus_State;
const CHECK_MS_MAX = 300_000;

export async function* checkImages(
  deps: CompareDeps,
  { filters }: ListRequest,
  context: CallContext,
): AsyncGenerator<CheckImagesResponse> {
  const [view, user] = [deps.store.view(), limitedUser(context)];
  const scope = scopeOf(view, user);
  const services = matchingServices(scope === undefined ? view : scopedView(scope), filters);
  const statuses = await compareImages(deps, { services, user }, context.signal);
  for (const images of paginate(statuses, ImageStatus)) yield { images };
}

/** Covers each service's own image and its image mounts. A failure makes only that image unknown. */
export function compareImages(
  deps: CompareDeps,
  { services, user }: { readonly services: readonly NormalizedService[]; readonly user?: NormalizedUser | undefined },
  parent: AbortSignal,
): Promise<readonly ImageStatus[]> {
  const trusted = new Map<string, boolean>();
  const deployed = services.filter(({ spec }) => !isOneOff(spec));
  const subjects = deployed.flatMap((service) =>
    imagesOf(service.spec.task.container)
      .filter(({ files }) => files === undefined)
      .map((image) => ({ service, image, user, trusted })),
  );
  const statusOf = async (subject: Subject, signal: AbortSignal): Promise<ImageStatus> => {
    const verdict = await compare(deps, subject, signal).catch((error: unknown): Verdict => {
      if (parent.aborted || !isSwarmError(error)) throw error;
      return { state: UNKNOWN, reason: error.message };
    });
    const { image, service } = subject;
    return ImageStatus.create({
      serviceId: service.id,
      image: shortImageName(image),
      pinnedDigest: imageDigestOf(image) ?? "",
      ...verdict,
    });
  };
  return withDeadline({ clock: deps.clock, ms: CHECK_MS_MAX, what: "the check", parent }, (signal) =>
    Promise.all(subjects.map((subject) => statusOf(subject, AbortSignal.any([signal])))),
  );
}

async function compare(deps: CompareDeps, subject: Subject, signal: AbortSignal): Promise<Verdict> {
  const { image, service } = subject;
  const [tag, pinned] = [tagOfImage(shortImageName(image)), imageDigestOf(image)];
  if (tag === undefined) return { state: SKIPPED, reason: "it has no tag" };
  if (pinned === undefined) return { state: SKIPPED, reason: "it is not pinned to a digest" };
  const local = compareLocal(deps, subject, tag);
  if (local !== undefined) return local;
  if (deps.queryTag === undefined) return { state: UNKNOWN, reason: "this manager cannot contact registries" };
  // A digest that the user wrote may be that of one platform's manifest in the tag's index.
  const { container, placement } = service.spec.task;
  const withEntries = image.image.includes("@") && (image !== container || placement.imagePlatforms.length <= 1);
  const { digest, entries } = await deps.queryTag({ ...rightsFor(deps, subject, tag), tag, withEntries }, signal);
  return { state: [digest, ...entries].includes(pinned) ? CURRENT : OUTDATED, latestDigest: digest };
}

/** Returns undefined if the name is a registry's. A local name is never sent to one, where it may be a stranger's. */
function compareLocal({ managerTags }: CompareDeps, { image, user }: Subject, name: string): Verdict | undefined {
  const tags = (managerTags?.() ?? []).map(({ tag }) => tag).filter(({ tag }) => tag === name);
  const own = tags.find(({ digest }) => digest === imageDigestOf(image));
  // A push makes the name the registry's, without changing the service.
  const isPublished = tags.length > 0 && !tags.some(({ isLocal }) => isLocal);
  const built = image.localImage ?? (own?.isLocal === true ? own : undefined);
  if (built === undefined || isPublished) return undefined;
  const [newest] = tags
    .filter(
      (tag) => tag.isLocal && tag.createdAtMs >= built.createdAtMs && (user === undefined || mayUseTag(user, tag)),
    )
    .sort((a, b) => b.createdAtMs - a.createdAtMs || Number(b === own) - Number(a === own));
  if (newest === undefined) return { state: SKIPPED, reason: "it was built or loaded on a node" };
  return { state: newest === own ? CURRENT : OUTDATED, latestDigest: newest.digest };
}

function rightsFor({ store }: CompareDeps, { service, trusted, user }: Subject, tag: string): RegistryRights {
  const [view, reference] = [store.view(), parseImageReference(tag)];
  if (user !== undefined) return imageRightsOf(store, user).registry(reference);
  return {
    // A deployer may have chosen this registry, so it may be at a local address only if an admin trusts it, whoever
    // asks for the check.
    isTrusted: cached(trusted, reference.domain, (registry) => trustsRegistry(view, { registry, ifUnused: false })),
    usesHostLogins: true,
    logins: credentialsForPull(view.registryCredentials.all(), { registry: reference.domain, serviceId: service.id }),
  };
}
