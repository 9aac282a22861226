// Checks the changes that concern encryption: a new encrypted network, the cluster's settings and a key rotation.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shortList, truncateLines } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { ClusterSpec, NetworkSpec } from "../../../proto/gen/specs.ts";
import { isDirect } from "../../../proto/model/network/driver.ts";
import { hasEncryptedOption, tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { printPort } from "../../../proto/model/network/port.ts";
import { cannotEncrypt, tunnelProblem, usesTunnel } from "../../../proto/model/network/tunnel-use.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type TunnelDeps, tunnelStatus } from "./tunnel.ts";

const NAMED_MAX = 10;

/** Throws FailedPrecondition if the cluster cannot have this new network. */
export function checkNetworkEncryption(view: ReadTx, spec: NetworkSpec): void {
  const cluster = view.clusters.all()[0]?.spec;
  if (isDirect(spec) && cluster?.encryptDataPath === true)
    throw preconditionError(
      'the direct datapath cannot be encrypted, and the cluster encrypts its data path: omit --opt tsswarm.datapath, or on a private network run "tsswarm swarm update --encrypt-data-path=false"',
    );
  if (hasEncryptedOption(spec) && !usesTunnel(view)) checkPortFree(view, tunnelPortOf(cluster));
}

/** Call this after the new settings are written. Throws FailedPrecondition if they cannot take effect. */
export function checkEncryptionSettings(view: ReadTx, before: ClusterSpec, deps: TunnelDeps): void {
  const after = view.clusters.all()[0]?.spec;
  const isTurnedOn = after?.encryptDataPath === true && before.encryptDataPath !== true;
  if (isTurnedOn || tunnelPortOf(after) !== tunnelPortOf(before)) checkPortFree(view, tunnelPortOf(after));
  if (!isTurnedOn) return;
  const problems = tunnelStatus(view, deps).nodes.flatMap(({ problem }) => (problem === "" ? [] : problem));
  if (problems.length > 0)
    throw preconditionError(`--encrypt-data-path needs WireGuard on every node; ${listed(problems)}`);
  const direct = view.networks.all().flatMap(({ spec }) => (isDirect(spec) ? spec.name : []));
  if (direct.length > 0)
    throw preconditionError(
      `--encrypt-data-path cannot cover networks with the direct datapath: remove ${shortList(direct.sort(), NAMED_MAX)} first`,
    );
}

/** Names the nodes that will get no tasks of the new network. */
export function encryptionWarnings(view: ReadTx, spec: NetworkSpec): readonly WarningText[] {
  if (!hasEncryptedOption(spec)) return [];
  const unfit = view.nodes.all().filter((node) => hasRegistered(node) && cannotEncrypt(node));
  const problems = unfit.flatMap((node) => tunnelProblem(node) ?? []).sort();
  return problems.length === 0
    ? []
    : [asWarning("tasks-wait", `not every node can use this encrypted network; ${listed(problems)}`)];
}

/**
 * Returns the key generation that makes every node replace its tunnel key. Nodes learn of it with their tunnel entries,
 * which they get only while a network is encrypted, so otherwise it throws FailedPrecondition.
 */
export function nextKeyGeneration(view: ReadTx): number {
  if (!usesTunnel(view)) throw preconditionError("no network is encrypted, so there are no tunnel keys to rotate");
  return (view.clusters.all()[0]?.tunnelKeyGeneration ?? 0) + 1;
}

function listed(problems: readonly string[]): string {
  return truncateLines(problems, NAMED_MAX).join("; ");
}

function checkPortFree(view: ReadTx, port: number): void {
  const name = `${port}/udp`;
  const fix = 'choose another with "tsswarm swarm update --tunnel-port"';
  if (view.clusters.all()[0]?.spec.dataPathPort === port)
    throw preconditionError(`the tunnel's port ${name} is the data path port: ${fix}`);
  const user = view.services
    .all()
    .find(({ endpoint, spec }) => [...spec.endpoint.ports, ...(endpoint?.ports ?? [])].map(printPort).includes(name));
  if (user !== undefined)
    throw preconditionError(`the tunnel's port ${name} is published by service ${user.spec.name}: ${fix}`);
}
