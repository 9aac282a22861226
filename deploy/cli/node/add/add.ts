// `tsswarm node add`: turns a host into a node over SSH. It stores no progress. Each run reads the host's state and does
// what is missing, which makes it safe to interrupt and to repeat.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { parseDuration, printBytes } from "../../../../proto/base/units.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { checkNetwork, waitUntilReady } from "../../../client/operations/node/verify.ts";
import { type Context, print, warnAll } from "../../context.ts";
import { printing } from "../../progress.ts";
import { type HostState, readHostState } from "./host-state.ts";
import { install, runDoctor, startDaemon, upload } from "./install.ts";
import { join, withJoinToken } from "./join.ts";
import { checkMember, labelMember } from "./member.ts";
import type { AddOptions } from "./options.ts";
import { type PackageFile, readPackage } from "../../../client/package-file.ts";
import { checkMembership, packageToInstall } from "./preconditions.ts";
import { type RemoteHost, remoteHost } from "./remote-host.ts";
import { clusterStep, detail, step } from "./steps.ts";

interface Job {
  readonly context: Context;
  readonly options: AddOptions;
  readonly host: RemoteHost;
  readonly clusterId: string;
  readonly managerAddr: string;
}

export async function addHost(context: Context, destination: string, options: AddOptions): Promise<void> {
  const host = remoteHost(context, destination);
  const file = options.package === undefined ? undefined : await readPackage(options.package);
  const job = { context, options, host, ...(await clusterStep(context, "cluster", readCluster)) };

  const { state, missing } = await step(context, "inspect", () => inspect(job, file));
  let nodeId = state.membership?.nodeId;
  if (nodeId === undefined)
    nodeId = await withJoinToken(context, options, async (token) => {
      const started = await prepare(job, state, missing);
      return step(context, "join", () => joinCluster(job, started, token));
    });
  else {
    await prepare(job, state, missing);
    await labelMember(context, nodeId, options);
  }

  const wait = { nodeId, timeoutMs: parseDuration(options.timeout) };
  const node = await step(context, "ready", () => waitUntilReady(context, wait));
  const notes = await step(context, "network", () => checkNetwork(context, wait, printing(context)));
  for (const note of notes) detail(context, asWarning("network-trouble", `Note: ${note}`));
  const role = node.spec.role === NodeRole.MANAGER ? "manager" : "worker";
  print(context, `Node ${sanitizeLine(nodeName(node))} (${node.id}) is ready as a ${role}.`);
}

async function readCluster(context: Context): Promise<Pick<Job, "clusterId" | "managerAddr">> {
  const { advertiseAddr, clusterId, isManager } = await (await context.local()).info({}, { signal: context.signal });
  if (isManager) return { clusterId, managerAddr: advertiseAddr };
  throw preconditionError(
    'this node is not a manager; run the command on a manager, select one with --context or -H, or run "tsswarm swarm init"',
  );
}

/** Changes nothing. `missing` is the package, if it must be installed. */
async function inspect(
  { clusterId, context, host, options }: Job,
  file: PackageFile | undefined,
): Promise<{ readonly state: HostState; readonly missing: PackageFile | undefined }> {
  const state = await readHostState(host);
  checkMembership(state, clusterId);
  const missing = packageToInstall(state, file);
  const { installed, membership } = state;
  if (installed !== undefined)
    detail(
      context,
      installed.isFinished ? `tsswarm ${installed.version} is already installed` : "An installation is unfinished",
    );
  if (
    missing === undefined &&
    file !== undefined &&
    file.format === installed?.format &&
    file.version !== installed.version
  )
    warnAll(context, [
      asWarning(
        "node-keeps-setup",
        `the host keeps its build; to replace it with ${file.version}, install the package there`,
      ),
    ]);
  if (membership !== undefined) await checkMember(context, membership.nodeId, options);
  return { state, missing };
}

/** Brings the host to where its daemon runs and `doctor` passes. Returns its new state. */
async function prepare(
  { context, host }: Job,
  before: HostState,
  missing: PackageFile | undefined,
): Promise<HostState> {
  let state = before;
  if (missing !== undefined) {
    await step(context, "upload", () => {
      detail(context, `tsswarm ${missing.version} for ${missing.architecture}, ${printBytes(missing.content.length)}`);
      return upload(host, missing);
    });
    await step(context, "install", () => install(host, missing));
  }
  if (missing !== undefined || !state.isRunning) state = await step(context, "start", () => startDaemon(host));
  warnAll(context, await step(context, "doctor", () => runDoctor(host)));
  return state;
}

/** Returns the node's ID. */
async function joinCluster(job: Job, state: HostState, token: string): Promise<string> {
  const { clusterId, context, host, managerAddr, options } = job;
  // A daemon with another state directory reveals its membership only once it runs.
  checkMembership(state, clusterId);
  if (state.membership !== undefined)
    throw preconditionError("the daemon that was started is already a node of this cluster");
  await join(host, { managerAddr, options, token });
  const { membership } = await readHostState(host);
  if (membership?.clusterId !== clusterId)
    throw preconditionError('the host is not in this cluster after joining; see "journalctl -u tsswarmd" on it');
  detail(context, `Joined as node ${membership.nodeId}`);
  return membership.nodeId;
}
