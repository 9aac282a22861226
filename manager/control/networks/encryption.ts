// Checks the changes that turn encryption on: a new encrypted network, and the cluster's settings.

import { SwarmError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/short-list.ts";
import type { ClusterSpec, NetworkSpec } from "../../../proto/gen/specs.ts";
import { isDirect } from "../../../proto/model/network/driver.ts";
import { hasEncryptedOption, tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { ENCRYPTION } from "../../../proto/model/network/features.ts";
import { printPort } from "../../../proto/model/network/port.ts";
import { usesTunnel } from "../../addresses/tunnel.ts";
import type { ReadTx } from "../../store/tx.ts";
import { checkEveryNode } from "../services/older-nodes.ts";

const NAMED_MAX = 10;

/** Throws FailedPrecondition if the cluster cannot have this new network. */
export function checkNetworkEncryption(view: ReadTx, spec: NetworkSpec): void {
  const cluster = view.clusters.all()[0]?.spec;
  if (isDirect(spec) && cluster?.encryptDataPath === true)
    throw new SwarmError(
      "FailedPrecondition",
      "the direct datapath cannot be encrypted, and the cluster has --encrypt-data-path: omit --opt tsswarm.datapath",
    );
  if (hasEncryptedOption(spec) && !usesTunnel(view)) checkPortFree(view, tunnelPortOf(cluster));
}

/** Call this after the new settings are written. Throws FailedPrecondition if they cannot take effect. */
export function checkEncryptionSettings(view: ReadTx, before: ClusterSpec): void {
  const after = view.clusters.all()[0]?.spec;
  const isTurnedOn = after?.encryptDataPath === true && before.encryptDataPath !== true;
  if (isTurnedOn || tunnelPortOf(after) !== tunnelPortOf(before)) checkPortFree(view, tunnelPortOf(after));
  if (!isTurnedOn) return;
  checkEveryNode(view, { level: ENCRYPTION.level, what: "--encrypt-data-path" });
  const direct = view.networks.all().flatMap(({ spec }) => (isDirect(spec) ? spec.name : []));
  if (direct.length > 0)
    throw new SwarmError(
      "FailedPrecondition",
      `--encrypt-data-path cannot cover networks with the direct datapath: remove ${shortList(direct.sort(), NAMED_MAX)} first`,
    );
}

function checkPortFree(view: ReadTx, port: number): void {
  const name = `${port}/udp`;
  const fix = 'choose another with "tsswarm swarm update --tunnel-port"';
  if (view.clusters.all()[0]?.spec.dataPathPort === port)
    throw new SwarmError("FailedPrecondition", `the tunnel's port ${name} is the data path port: ${fix}`);
  const user = view.services
    .all()
    .find(({ endpoint, spec }) => [...spec.endpoint.ports, ...(endpoint?.ports ?? [])].map(printPort).includes(name));
  if (user !== undefined)
    throw new SwarmError(
      "FailedPrecondition",
      `the tunnel's port ${name} is published by service ${user.spec.name}: ${fix}`,
    );
}
