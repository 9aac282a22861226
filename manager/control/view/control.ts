// Masks the values that a viewer, or a deployer outside their stacks, may not see in the cluster API.

import { ControlService, type ListRequest, type RefRequest, type WatchRequest } from "../../../proto/gen/control.ts";
import { requireSimplePatterns } from "../../../proto/model/users/patterns.ts";
import { permissionOf, unrestrictedCall } from "../../../proto/model/users/calls.ts";
import { denied } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { intercept, invoke } from "../../../proto/rpc/intercept.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import type { ControlDeps } from "../create-control.ts";
import { KIND_NAMES } from "../../persistence/store/kinds.ts";
import { CONTROL_PERMISSIONS } from "../../../proto/model/users/control-permissions.ts";
import { scopedSubject } from "../scope/reads.ts";
import { scopeOf } from "../../lifecycle/users/scope/scope.ts";
import type { Mask } from "./mask.ts";
import { RESPONSES } from "./responses.ts";
import { type Reader, isVisibleKind } from "./visible.ts";

/** A deployer's other calls pass unchanged, because they concern only that deployer's stacks. */
export function restrictReads(
  handlers: ClusterControl,
  { clock, store }: Pick<ControlDeps, "clock" | "store">,
  user: NormalizedUser,
): ClusterControl {
  return intercept(ControlService, (call) => {
    const { name } = call;
    if (permissionOf(CONTROL_PERMISSIONS[name]) === "deploy" && RESPONSES[name] === undefined)
      return invoke(handlers, call);
    const input = allowedRequest(name, call.input, { user, view: store.view() });
    const mask = (response: unknown): unknown =>
      responseMask(name, { user, view: store.view(), nowMs: clock.now(), request: input })(response);
    const answer = invoke(handlers, { ...call, input });
    return ControlService[name].responseStream
      ? masked(answer as AsyncIterable<unknown>, mask)
      : (answer as Promise<unknown>).then(mask);
  });
}

/** Returns the request to serve. Throws PermissionDenied, or NotFound for a hidden subject. */
export function allowedRequest(
  name: keyof ControlService,
  request: unknown,
  { user, view }: Pick<Reader, "user" | "view">,
): unknown {
  const scope = scopeOf(view, user);
  if (name === "why" && scope !== undefined) return scopedSubject(scope, request as RefRequest);
  if (name === "listNetworks" || name === "listClusterVolumes")
    requireSimplePatterns(user, (request as ListRequest).filters);
  return name === "watch" ? visibleWatch(user, request as WatchRequest) : request;
}

/** Throws PermissionDenied for a method whose response has no mask. */
export function responseMask(name: keyof ControlService, reader: Reader): Mask<unknown> {
  const mask = RESPONSES[name]?.(reader);
  if (mask === undefined) throw unrestrictedCall(reader.user);
  return mask as Mask<unknown>;
}

async function* masked(responses: AsyncIterable<unknown>, mask: Mask<unknown>): AsyncGenerator {
  for await (const response of responses) yield mask(response);
}

/** Selecting the kinds in the request keeps hidden changes from showing up as empty messages, which have a meaning. */
function visibleWatch(user: NormalizedUser, request: WatchRequest): WatchRequest {
  const hidden = KIND_NAMES.find((kind) => !isVisibleKind(kind) && request.kinds.includes(kind));
  if (hidden !== undefined) throw denied(user, `may not watch the kind ${hidden}: it requires the admin role`);
  return request.kinds.length > 0 ? request : { ...request, kinds: KIND_NAMES.filter(isVisibleKind) };
}
