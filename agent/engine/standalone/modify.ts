// Modifies a running or stopped standalone container: its name, limits, restart policy and networks. Each change holds
// the container's lock, and is applied to the kernel before it is stored.

import { SwarmError, invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { NetworkPlace } from "../../../proto/gen/containers.ts";
import { OVERLAY_DRIVER } from "../../../proto/model/network/driver.ts";
import { prepareContainer } from "../../container/create.ts";
import { changedResources, withDefaultPids } from "../../container/spec/limits.ts";
import type { Reservation } from "../../network/request.ts";
import { checkCpus, checkEnforced, peerOf } from "../config.ts";
import { checkName } from "../container-index.ts";
import { unlessExited } from "../live/freezer.ts";
import type { NormalizedConfig } from "../types.ts";
import type { StandaloneContainer } from "./container.ts";
import { withNetworks } from "./networks.ts";
import { type Stored, hasRestartPolicy } from "./records.ts";
import { networkRequestOf, requestOf } from "./request.ts";

export async function rename(container: StandaloneContainer, name: string): Promise<void> {
  const { live, deps, stored: before } = container;
  const after = { ...before, name: checkName(name) };
  if (after.name === before.name) throw invalid("Renaming a container with the same name as its current name");
  deps.directory.claimName(after);
  try {
    await applyNetworkChange(container, after);
  } finally {
    deps.directory.releaseName(container.stored === after ? before : after);
  }
  live.publish("rename", { oldName: `/${before.name}` });
}

export async function update(
  container: StandaloneContainer,
  { description, limits, options, restart }: NormalizedConfig,
): Promise<void> {
  const after = { ...container.stored, config: { ...container.stored.config, description, limits, options, restart } };
  if (after.config.autoRemove && hasRestartPolicy(after))
    throw preconditionError("Restart policy cannot be updated because AutoRemove is enabled for the container");
  if (limits.nanoCpus !== container.stored.config.limits.nanoCpus) checkCpus(limits);
  checkEnforced({ before: container.stored.config, after: after.config }, container.deps);
  const changed = changedResources({ before: container.stored.config, after: after.config });
  const resources = withDefaultPids(changed, limits);
  const { running } = container.live;
  if (running !== undefined) await unlessExited(running, () => running.update(resources));
  await container.store(after);
  // A new restart policy needs the state to survive a power failure.
  await container.save();
  container.live.publish("update");
}

export async function connect(container: StandaloneContainer, attachment: NetworkPlace): Promise<void> {
  const { live, deps, stored } = container;
  const { networkMode, places: attachments } = stored.config;
  if (peerOf(networkMode) !== undefined)
    throw invalid(
      "container sharing network namespace with another container or host cannot be connected to any other network",
    );
  const { driver, id, name } = await deps.network.resolve(attachment.network, deps.signal);
  const others = attachments.filter(({ network }) => stored.networkNames[network] !== name);
  if (others.length < attachments.length && live.running !== undefined)
    throw driver === OVERLAY_DRIVER
      ? preconditionError(`${stored.name} is already attached to network ${name}`)
      : new SwarmError("PermissionDenied", `endpoint with name ${stored.name} already exists in network ${name}`);
  await rewriteFiles(
    container,
    await applyNetworkChange(container, await withNetworks(deps, stored, [...others, attachment])),
  );
  if (live.running !== undefined) live.publishNetwork("connect", { networkId: id, name });
}

/** Also accepts the name of a network that no longer exists. */
export async function disconnect(container: StandaloneContainer, ref: string): Promise<void> {
  const { live, deps, stored } = container;
  const name = deps.network.nameOf(ref) ?? ref;
  const { networks } = container.view();
  const left = networks.find((each) => each.networkId === ref) ?? networks.find((each) => each.name === name);
  if (left === undefined) throw preconditionError(`container ${stored.id} is not connected to network ${name}`);
  const attachments = stored.config.places.filter(({ network }) => network !== left.networkId);
  await rewriteFiles(
    container,
    await applyNetworkChange(container, { ...stored, config: { ...stored.config, places: attachments } }),
  );
  if (live.running !== undefined) live.publishNetwork("disconnect", left);
}

/**
 * Applies and stores a network change. Returns the new reservation, or undefined if the container is stopped or uses
 * another's network.
 */
async function applyNetworkChange(container: StandaloneContainer, after: Stored): Promise<Reservation | undefined> {
  const { id, live, deps } = container;
  const attach = async (stored: Stored): Promise<Reservation | undefined> => {
    if (live.running === undefined || peerOf(stored.config.networkMode) !== undefined) return undefined;
    return deps.network.change(
      { containerId: id, pid: live.running.pid, network: networkRequestOf(stored) },
      deps.signal,
    );
  };
  const reservation = await attach(after);
  try {
    await container.store(after);
  } catch (error) {
    await attach(container.stored);
    throw error;
  }
  return reservation;
}

/** Updates hosts and resolv.conf to match the container's networks. */
async function rewriteFiles(
  { dir, deps, stored }: StandaloneContainer,
  reservation: Reservation | undefined,
): Promise<void> {
  if (reservation === undefined) return;
  const whole = requestOf(deps, stored);
  const request = { ...whole, spec: { ...whole.spec, mounts: [] } };
  await prepareContainer({ deps, request, dir, image: await deps.image(stored.imageId) }, reservation);
}
