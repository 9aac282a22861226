// Decides whether a deployer may make a change to a service, network, secret or config. Transactions, stack plans and
// dry runs all use these functions, on the objects as they would be stored.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { FileSpec, NetworkSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedFile, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isDnsJob } from "../../../proto/model/routes/acme-dns.ts";
import { type FileKindName, versionId } from "../../../proto/model/secrets/files.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { servicesReferencing } from "../../mechanisms/secret-store/usage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { checkImages } from "../../lifecycle/users/images/check.ts";
import { checkLimitSettings } from "./limits.ts";
import { NETWORK_RULES } from "./network-rules.ts";
import { type Labelled, type Review, stackLabelHint, stackOf } from "./review.ts";
import { checkRouteUsers } from "./route-rules.ts";
import { type Rules, type Scope, applyRules } from "./rules.ts";
import { type SpecChange, isReduction } from "./service-change.ts";
import { SERVICE_RULES, TASK_RULES } from "./service-rules.ts";
import { checkActions } from "./templates.ts";
import { checkDisplacedData } from "./trash-rules.ts";

/** Undefined means that the object does not exist. */
export interface Change<T> {
  readonly before: T | undefined;
  readonly after: T | undefined;
}

const FILE_RULES: Rules<FileSpec, Scope> = { name: "any", labels: "any", templateDriver: "any" };

/**
 * Any change but a reduction needs permission for the entire spec, because a new image or command would get everything
 * that an admin gave the service.
 */
export function checkService(review: Review, change: SpecChange, planned: ReadTx = review.view): void {
  const { after: spec, before, fallback, restored } = change;
  review.about(`service ${(spec ?? before)?.name ?? ""}`, () => {
    const stack = checkIdentity(review, change);
    // A one-off job may keep what an update of its service could keep.
    const source = planned.services.get(spec?.task.oneOff?.serviceId ?? "")?.spec;
    for (const each of [before, spec, source]) if (each !== undefined) checkNotDnsJob(review, each);
    if (stack === undefined || spec === undefined) return;
    checkDockerForm(review, spec);
    if (isReduction(change)) return;
    checkDisplacedData(review.view, { before, spec });
    applyRules(SERVICE_RULES, spec, { review, stack, planned, spec, before: before ?? source });
    checkLimitSettings(review, spec.task);
    try {
      checkImages(review.original, review.user, spec);
    } catch (error) {
      if (!isSwarmError(error, "PermissionDenied")) throw error;
      review.reject(`the user ${error.details["what"]}`);
    }
    review.about("the earlier version that it may return to", () => {
      for (const earlier of [fallback, restored].filter((each) => each !== undefined))
        applyRules(SERVICE_RULES, earlier, { review, stack, planned, spec: earlier, before: earlier });
      if (fallback !== undefined) checkLimitSettings(review, fallback.task);
    });
  });
}

/**
 * `dockerForm` changes what Docker's API returns for a service. A crafted one could make it return any spec, which an
 * admin's `docker service update` would then send back and store. A deployer can only keep one that an admin stored.
 */
function checkDockerForm(review: Review, { dockerForm, name }: NormalizedServiceSpec): void {
  if (dockerForm === undefined) return;
  const { revisions, services } = review.original;
  const stored = services
    .all()
    .filter(({ spec }) => spec.name === name)
    .flatMap((service) => [...specsOf(service), ...revisions.byService(service.id).map(({ spec }) => spec)]);
  if (!stored.some((spec) => spec.dockerForm === dockerForm)) review.adminOnly("the setting docker_form");
}

/** Checks the access that code in the service's containers has. */
export function checkTaskAccess(review: Review, spec: NormalizedServiceSpec, planned: ReadTx = review.view): void {
  checkNotDnsJob(review, spec);
  applyRules(TASK_RULES, spec.task, { review, stack: stackOf(spec) ?? "", planned, spec, before: spec });
  if (review.user.spec.limits.requireUserns && spec.task.container.usernsMode !== USERNS_PRIVATE)
    review.reject(
      `it has no user namespace, and the user's tasks need one: run "service update --userns private ${spec.name}"`,
    );
}

/** Only admins may change or enter the cluster's DNS job, because every stack's certificates depend on it. */
function checkNotDnsJob(review: Review, { name }: NormalizedServiceSpec): void {
  if (isDnsJob(review.view.clusters.all()[0]?.spec.acme, name))
    review.adminOnly("it is the cluster's DNS job, so this");
}

export function checkNetwork(review: Review, change: Change<NetworkSpec>): void {
  const { after, before } = change;
  review.about(`network ${(after ?? before)?.name ?? ""}`, () => {
    const stack = checkIdentity(review, change, { allowsStackName: true });
    if (stack !== undefined && after !== undefined) applyRules(NETWORK_RULES, after, { review, stack });
  });
}

/** New content can be a script or a password, so it needs the permission to change every service that reads it. */
export function checkFile(
  review: Review,
  change: Change<NormalizedFile> & { readonly noun: FileKindName },
  planned: ReadTx = review.view,
): void {
  const { after, before, noun } = change;
  review.about(`${noun} ${(after ?? before)?.spec.name ?? ""}`, () => {
    const stack = checkIdentity(review, { before: before?.spec, after: after?.spec });
    if (stack === undefined || after === undefined) return;
    applyRules(FILE_RULES, after.spec, { review, stack });
    const content = planned.fileVersions.get(versionId({ id: after.id, version: after.current }));
    if (content !== undefined && content.templateDriver !== "" && before?.current !== after.current)
      checkActions(Buffer.from(content.data).toString(), review, { quotes: noun === "config" });
    if (before === undefined || (before.current === after.current && before.toUpdate === after.toUpdate)) return;
    checkRouteUsers(review, { noun, name: after.spec.name }, planned);
    for (const { spec } of servicesReferencing(planned, after.id))
      review.about(`used by service ${spec.name}`, () => {
        if (review.requireOwned(spec)) checkTaskAccess(review, spec, planned);
      });
  });
}

/** Checks the stack label before and after, and a new name. Returns the stack, or undefined if it is not the user's. */
function checkIdentity(
  review: Review,
  { after, before }: Change<Labelled>,
  { allowsStackName = false } = {},
): string | undefined {
  if (before !== undefined && !review.requireOwned(before)) return undefined;
  if (after === undefined) return before && stackOf(before);
  const stack = stackOf(after);
  if (stack === undefined || !review.owns(after)) {
    review.reject(`it needs ${stackLabelHint(review.user)}`);
    return undefined;
  }
  const isKept = before !== undefined && before.name === after.name && stackOf(before) === stack;
  if (isKept) return stack;
  const name = allowsStackName && after.name === stack ? `${stack}_` : after.name;
  const problem = review.names.problem({ name, stack });
  if (problem !== undefined) review.reject(`its name ${problem}`);
  return stack;
}
