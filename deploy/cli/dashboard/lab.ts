// Connects the dashboard to a lab from the host, through the Unix sockets of its managers.

import { statSync } from "node:fs";
import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { type Lab, labNodePaths, listLabs, readLab } from "../../lab/lab.ts";
import type { DaemonClient } from "../../client/client.ts";
import type { Env, Target } from "../../client/contexts/selection.ts";
import { type Source, connectUntil } from "./source.ts";

const PROBE_MS = 3_000;

/** Throws NotFound. */
export async function labSource(name: string, env: Env): Promise<Source> {
  const lab = await readLab(name);
  const connect = (signal: AbortSignal): DaemonClient => {
    let chosen: Promise<DaemonClient> | undefined;
    return lazyClient(() => (chosen ??= findManager(lab, env, signal).then((found) => connectUntil(found, signal))));
  };
  return { cluster: `lab ${name}`, connect };
}

/** The lab in whose network namespace this process runs, as under `lab exec`. */
export async function enclosingLab(env: Env): Promise<string | undefined> {
  try {
    const own = statSync("/proc/self/ns/net").ino;
    const isInside = (lab: Lab): boolean =>
      lab.nodes
        .map((node) => labNodePaths(lab.name, node.name))
        .some(
          ({ netns, socket }) =>
            env["TSSWARM_HOST"] === `unix://${socket}` && statSync(`/run/netns/${netns}`).ino === own,
        );
    return (await listLabs()).find(isInside)?.name;
  } catch {
    // The result is only used for a hint, and only root can read labs.
    return undefined;
  }
}

/** Prefers a manager that reaches a leader. Every node is a candidate, because workers can be promoted. */
async function findManager(lab: Lab, env: Env, parent: AbortSignal): Promise<Target> {
  using probing = childSignal(parent);
  const timer = setTimeout(() => probing.abort(), PROBE_MS);
  const { signal } = probing;
  const managers: Target[] = [];
  const probe = async (node: string): Promise<Target> => {
    const target = { host: `unix://${labNodePaths(lab.name, node).socket}`, env };
    // Each probe has its own signal, because a lab can have more nodes than a signal may have listeners.
    const client = connectUntil(target, AbortSignal.any([signal]));
    if (!(await (await client.system()).isManager())) throw unavailable(`${node} is not a manager`);
    managers.push(target);
    await (await client.control()).getCluster({}, { signal });
    return target;
  };
  try {
    return await Promise.any(lab.nodes.map(({ name }) => probe(name)));
  } catch (cause) {
    parent.throwIfAborted();
    if (managers[0] !== undefined) return managers[0];
    const advice = `start one with "tsswarm lab start --name ${lab.name} m1"`;
    throw new SwarmError("Unavailable", `no manager of lab "${lab.name}" is running: ${advice}`, { cause });
  } finally {
    clearTimeout(timer);
    probing.abort();
  }
}

function lazyClient(open: () => Promise<DaemonClient>): DaemonClient {
  return {
    local: async () => (await open()).local(),
    control: async () => (await open()).control(),
    containers: async () => (await open()).containers(),
    networks: async () => (await open()).networks(),
    builds: async () => (await open()).builds(),
    system: async () => (await open()).system(),
    dial: async () => (await open()).dial(),
    // A lab is used as root, which is never asked.
    confirmStacks: () => undefined,
    upload: async (send, options) => (await open()).upload(send, options),
    isRemote: async () => (await open()).isRemote(),
    isLimitedUser: async () => (await open()).isLimitedUser(),
    daemonArguments: async () => (await open()).daemonArguments(),
  };
}
