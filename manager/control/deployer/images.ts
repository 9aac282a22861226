// Puts image admission in front of a deployer's calls that carry a spec, and lets them copy their images to nodes.

import { childSignal } from "../../../proto/base/abort.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { RegistryLogins } from "../../../proto/gen/stacks.ts";
import { familiarReference, parseImageReference, tagOfImage } from "../../../proto/model/image/reference.ts";
import { type ServiceSpec, NodeRole } from "../../../proto/gen/specs.ts";
import { normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { imageDenied, isOwnTag } from "../../../proto/model/users/images.ts";
import { denied, ownsStack, requireStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { receiveStack, stackMessages } from "../../../proto/rpc/stack-messages.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { type SendImageDeps, sendImage } from "../../features/image-transfers/send-image.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { stackLabelHint } from "./review.ts";
import { Scope } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";
import { Admission, type AdmissionDeps } from "../../lifecycle/users/images/admit.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { StackObstacle } from "../../../proto/gen/stacks.ts";
import { PLANNED_DIGEST } from "../../../proto/model/image/project-files.ts";
import { imageDigestOf, withPinnedImage } from "../../../proto/model/image/service-image.ts";

/** `control` checks everything else, including that the user owns the service. */
export function admitImages(
  control: ClusterControl,
  deps: AdmissionDeps & SendImageDeps,
  user: NormalizedUser,
): ClusterControl {
  const admitted = async <Request extends { readonly spec: ServiceSpec | undefined }>(
    request: Request & { readonly id?: string; readonly logins?: RegistryLogins | undefined },
    { signal }: CallContext,
  ): Promise<Request> => {
    if (request.spec === undefined) return request;
    const { id = "", logins } = request;
    const spec = normalizeServiceSpec(request.spec);
    const before = id === "" ? undefined : findService(scopedView(new Scope(deps.store.view(), user)), id).spec;
    if (before !== undefined) requireStack(user, before.labels[STACK_LABEL]);
    else if (!ownsStack(user, spec.labels[STACK_LABEL]))
      throw denied(user, `may not create service ${spec.name} without ${stackLabelHint(user)}`);
    const admission = new Admission(deps, { user, logins: logins?.logins ?? [], signal });
    return { ...request, spec: await admission.admit(spec, before) };
  };
  return {
    ...control,
    createService: async (request, context) => control.createService(await admitted(request, context), context),
    updateService: async (request, context) =>
      control.updateService({ ...(await admitted(request, context)), imageResolved: true }, context),
    planService: async (request, context) => control.planService(await admitted(request, context), context),

    async *deployStack(requests, context) {
      const { options, stack } = await receiveStack(requests);
      requireStack(user, stack.name);
      const lookups = childSignal(context.signal);
      const admission = new Admission(deps, {
        user,
        dryRun: options.dryRun,
        logins: options.logins?.logins ?? [],
        signal: lookups.signal,
      });
      const denials: StackObstacle[] = [];
      const services = await Promise.all(
        stack.services.map(async (service) => {
          if (service.spec === undefined) return service;
          const before = liveServiceNamed(deps.store.view(), service.spec.name)?.spec;
          const requested = normalizeServiceSpec(service.spec);
          const spec = await admission.admit(requested, before).catch((error: unknown) => {
            if (!options.dryRun || options.listObstacles !== true || !isSwarmError(error, "PermissionDenied"))
              throw error;
            denials.push({
              subject: `service ${requested.name}`,
              field: "task.container.image",
              message: error.message,
            });
            return withPinnedImage(requested, {
              digest: imageDigestOf(requested.task.container) ?? PLANNED_DIGEST,
              platforms: [],
            });
          });
          return { ...service, spec };
        }),
      ).finally(() => {
        lookups.abort();
        lookups.release();
      });
      // An expiry removes these, so they must be tags that the user could remove.
      const own = new Set(deps.managerTags?.().flatMap(({ tag }) => (isOwnTag(user, tag) ? tag.tag : [])));
      const builtImages = options.builtImages.filter((name) => own.has(tagOfImage(name) ?? ""));
      const messages = stackMessages({ ...stack, services }, { ...options, builtImages });
      for await (const response of control.deployStack(messages, context))
        yield { ...response, obstacles: [...denials.splice(0), ...response.obstacles] };
    },

    async *sendImage(request, context) {
      const { digest, forStack, name: image } = request;
      if (forStack !== undefined) requireStack(user, forStack);
      const reference = parseImageReference(image);
      const admission = new Admission(deps, { user, logins: [], signal: context.signal });
      const wanted = { image, imageDigest: digest };
      const found = await admission.onManagers(wanted, { waits: true });
      if (found?.digest !== digest) throw imageDenied(user, image);
      // A name with a digest moves no tag on the other nodes.
      const name = familiarReference({ ...reference, tag: undefined, digest });
      const { excludeManagers } = user.spec.limits;
      const nodeRefs = excludeManagers ? workersAmong(deps.store.view(), user, request.nodeRefs) : request.nodeRefs;
      if (!excludeManagers || nodeRefs.length > 0)
        yield* sendImage({ ...deps, isForDeployer: true }, { ...request, name, nodeRefs }, context);
    },
  };
}

/** An empty list selects every worker that is up. Throws PermissionDenied if a manager is named. */
function workersAmong(view: ReadTx, user: NormalizedUser, refs: readonly string[]): readonly string[] {
  const manager = refs.find((ref) => findNode(view, ref).role === NodeRole.MANAGER);
  if (manager !== undefined)
    throw denied(user, `may not push an image to ${manager}, because their limits exclude managers: choose a worker`);
  if (refs.length > 0) return refs;
  return view.nodes
    .all()
    .flatMap(({ id, role, status }) =>
      role !== NodeRole.MANAGER && status.state === NodeStatus_State.READY ? id : [],
    );
}
