// Turns a host into a node over SSH. It stores no progress. Each run reads the host's state and does what is missing,
// which makes it safe to interrupt and to repeat.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { nodeName } from "../../../../../proto/model/node.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../../operation.ts";
import { type PackageFile, readPackage } from "../../../package-file.ts";
import { checkNetwork, waitUntilReady } from "../verify.ts";
import { type HostState, readHostState } from "./host-state.ts";
import { install, runDoctor, startDaemon, upload } from "./install.ts";
import { checkJoinSettings, join, withJoinToken } from "./join.ts";
import { checkMember, labelMember } from "./member.ts";
import { checkMembership, packageToInstall } from "./preconditions.ts";
import { remoteHost } from "./remote-host.ts";
import type { AddNodeProgress, AddNodeRequest, AddedNode } from "./request.ts";
import { type Run, clusterStep, step } from "./steps.ts";

const READY_MS = 120_000;

interface Job extends Run {
  readonly clusterId: string;
  readonly managerAddr: string;
}

/** Resolves when the node is ready and its network paths work. */
export async function addNode(
  client: OperationClient,
  request: AddNodeRequest,
  onProgress: OnProgress<AddNodeProgress>,
): Promise<AddedNode> {
  checkJoinSettings(request);
  const host = remoteHost(request.host, { env: request.credentialEnv, signal: client.signal });
  const file = request.package === undefined ? undefined : await readPackage(request.package);
  const run = { client, request, onProgress, host };
  const job = { ...run, ...(await clusterStep(run, "cluster", readCluster)) };

  const { state, missing } = await step(job, "inspect", () => inspect(job, file));
  let nodeId = state.membership?.nodeId;
  if (nodeId === undefined)
    nodeId = await withJoinToken(job, async (token) => {
      const started = await prepare(job, state, missing);
      return step(job, "join", () => joinCluster(job, started, token));
    });
  else {
    await prepare(job, state, missing);
    await labelMember(job, nodeId);
  }

  const wait = { nodeId, timeoutMs: request.timeoutMs ?? READY_MS };
  const node = await step(job, "ready", () => waitUntilReady(client, wait));
  const notes = await step(job, "network", () => checkNetwork(client, wait, onProgress));
  return { nodeId: node.id, name: nodeName(node), role: node.spec.role, notes };
}

async function readCluster(client: OperationClient): Promise<Pick<Job, "clusterId" | "managerAddr">> {
  const { advertiseAddr, clusterId, isManager } = await (await client.local()).info({}, { signal: client.signal });
  if (isManager) return { clusterId, managerAddr: advertiseAddr };
  throw preconditionError(
    'this node is not a manager; run the command on a manager, select one with --context or -H, or run "tsswarm swarm init"',
  );
}

/** Changes nothing. `missing` is the package, if it must be installed. */
async function inspect(
  job: Job,
  file: PackageFile | undefined,
): Promise<{ readonly state: HostState; readonly missing: PackageFile | undefined }> {
  const { clusterId, host, onProgress } = job;
  const state = await readHostState(host);
  checkMembership(state, clusterId);
  const missing = packageToInstall(state, file);
  const { installed, membership } = state;
  if (installed !== undefined)
    onProgress({ kind: "installation-found", version: installed.version, isFinished: installed.isFinished });
  if (
    missing === undefined &&
    file !== undefined &&
    file.format === installed?.format &&
    file.version !== installed.version
  )
    reportLabeled(onProgress, [
      asWarning(
        "node-keeps-setup",
        `the host keeps its build; to replace it with ${file.version}, install the package there`,
      ),
    ]);
  if (membership !== undefined) await checkMember(job, membership.nodeId);
  return { state, missing };
}

/** Installs the package if it is missing, starts the daemon and runs `doctor`. Returns the host's new state. */
async function prepare(job: Job, before: HostState, missing: PackageFile | undefined): Promise<HostState> {
  const { host, onProgress } = job;
  let state = before;
  if (missing !== undefined) {
    await step(job, "upload", () => {
      const { architecture, content, version } = missing;
      onProgress({ kind: "uploading", version, architecture, sizeBytes: content.length });
      return upload(host, missing);
    });
    await step(job, "install", () => install(host, missing));
  }
  if (missing !== undefined || !state.isRunning) state = await step(job, "start", () => startDaemon(host));
  reportLabeled(onProgress, await step(job, "doctor", () => runDoctor(host)));
  return state;
}

/** Returns the node's ID. */
async function joinCluster(job: Job, state: HostState, token: string): Promise<string> {
  const { clusterId, host, managerAddr, onProgress } = job;
  // While the daemon is stopped, only the default state directory can be inspected. If the daemon uses another one,
  // the first check saw no membership, so it is repeated now that the daemon runs.
  checkMembership(state, clusterId);
  if (state.membership !== undefined)
    throw preconditionError("the daemon that was started is already a node of this cluster");
  await join(job, { managerAddr, token });
  const { membership } = await readHostState(host);
  if (membership?.clusterId !== clusterId)
    throw preconditionError('the host is not in this cluster after joining; see "journalctl -u tsswarmd" on it');
  onProgress({ kind: "joined", nodeId: membership.nodeId });
  return membership.nodeId;
}
