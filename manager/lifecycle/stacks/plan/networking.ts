// Rejects a service of a stack that could not reach its peers, or would wait in vain for an address.

import { SwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../../proto/base/ip.ts";
import type { NetworkAttachmentConfig } from "../../../../proto/gen/specs.ts";
import { BRIDGE_DRIVER } from "../../../../proto/model/network/driver.ts";
import { requiredAddresses } from "../../../../proto/model/network/port.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { ANY_ADDRESS, meetsConstraints, parseConstraint } from "../../../../proto/model/service/constraint.ts";
import { Action } from "../../../../proto/model/service/stack.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { sameButPlacement } from "../../../../proto/model/task/version.ts";
import { isOnNetwork } from "../../../../proto/model/task/networks.ts";
import { liveService, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";

/** Call this after all steps are simulated. Throws FailedPrecondition. */
export function checkNetworking(draft: Draft, name: string): void {
  const spec = liveServiceNamed(draft.view, name)?.spec;
  if (spec === undefined) return;
  const before = liveServiceNamed(draft.real, name)?.spec.task.networks.flatMap(({ addresses }) => addresses) ?? [];
  checkPortAddresses(draft, spec);
  for (const attachment of spec.task.networks) {
    if (spec.task.discovery !== undefined) checkSpansNodes(draft, attachment.target);
    checkFree(draft, { ...attachment, addresses: attachment.addresses.filter((each) => !before.includes(each)) });
  }
}

function checkPortAddresses({ view }: Draft, { endpoint }: NormalizedServiceSpec): void {
  const addresses = requiredAddresses(endpoint.ports);
  const constraints = addresses.map((address) => parseConstraint(`${ANY_ADDRESS}==${address}`));
  if (addresses.length === 0 || view.nodes.all().some((node) => meetsConstraints(node, constraints))) return;
  const index = endpoint.ports.findLastIndex(({ hostIp = "" }) => addresses.includes(hostIp));
  throw new SwarmError(
    "FailedPrecondition",
    `no node has the address ${addresses.join(" together with ")}: publish its ports on one node's address, on 127.0.0.1, or without an address`,
    { details: { field: `endpoint.ports[${index}].host_ip` } },
  );
}

function checkSpansNodes({ stack, view }: Draft, networkId: string): void {
  const network = view.networks.get(networkId)?.spec;
  if (network?.driver !== BRIDGE_DRIVER) return;
  const fix = belongsTo(network, stack)
    ? 'run "tsswarm down" first, which keeps the volumes'
    : `replace it with an overlay ("tsswarm network create -d overlay ${network.name}")`;
  throw preconditionError(`network ${network.name} exists as a bridge, which does not connect nodes: ${fix}`);
}

/** An address is not taken away from its holder, because clients such as nginx resolve a name only once. */
function checkFree(draft: Draft, { addresses, target }: NetworkAttachmentConfig): void {
  if (addresses.length === 0) return;
  const check = (holder: string, held: readonly string[]): void => {
    const taken = held.map(stripPrefixLength).find((address) => addresses.includes(address));
    if (taken === undefined) return;
    throw preconditionError(
      `address ${taken} is already in use by ${holder}: choose another address, or remove that first`,
    );
  };
  const { real, steps, view } = draft;
  for (const { addresses: held, names, networkId } of real.attachments.all())
    if (networkId === target) check(`container ${names[0] ?? ""}`, held);
  const removedFirst = steps.flatMap(({ step }) => (step.action === Action.REMOVE_FIRST ? step.objectId : []));
  for (const { endpoint, id, pendingDelete, spec } of real.services.all()) {
    const after = (liveService(view, id)?.spec ?? spec).task;
    if (pendingDelete || removedFirst.includes(id) || !isOnNetwork(after, target)) continue;
    // The successor of a task does not get an address that has become static.
    const staying = real.tasks
      .byService(id)
      .filter((task) => wantsToRun(task.desiredState) && sameButPlacement(task.spec, after));
    check(`service ${spec.name}`, [
      ...(endpoint?.virtualAddresses ?? []).map(({ address }) => address),
      ...staying.flatMap(({ networks }) => networks.flatMap((each) => each.addresses)),
    ]);
  }
}
