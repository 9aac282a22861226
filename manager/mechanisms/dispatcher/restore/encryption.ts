// After a restore, keeps the encryption that the nodes use, because the backup may be from before it was turned on.

import type { EncryptionInUse } from "../../../../proto/gen/dispatcher.ts";
import { Cluster } from "../../../../proto/gen/objects.ts";
import { DATAPATH_OPTION, ENCRYPTED_OPTION, OVERLAY_DRIVER, isDirect } from "../../../../proto/model/network/driver.ts";
import { hasEncryptedOption, storedEncryption } from "../../../../proto/model/network/encryption.ts";
import type { NormalizedNetwork } from "../../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import type { Write } from "../batch-writer.ts";

const PORTS = { min: 1_024, max: 65_535 };

/** A report can only add encryption. Call it for a node that has not connected since the restore. */
export function keepEncryption(inUse: EncryptionInUse): Write {
  return (tx) => {
    const [cluster] = tx.clusters.all();
    if (cluster === undefined) return 0;
    const { networks, tunnelPort } = inUse;
    const dataPath = inUse.dataPath && cluster.restoredProtection?.hasOptedOut !== true;
    // A node that returns late may have missed a change of the port, and the others work with the stored one.
    const isFirst = tx.nodes.all().filter(({ mayRejoin }) => mayRejoin !== true).length <= 1;
    const isValid = tunnelPort >= PORTS.min && tunnelPort <= PORTS.max && tunnelPort !== cluster.spec.dataPathPort;
    const reported = { ...(dataPath && { encryptDataPath: true }), ...(isFirst && isValid && { tunnelPort }) };
    const spec = { ...cluster.spec, ...storedEncryption(reported, cluster.spec) };
    if (spec.encryptDataPath !== cluster.spec.encryptDataPath || spec.tunnelPort !== cluster.spec.tunnelPort)
      tx.clusters.update({ ...cluster, spec });
    const names = new Set(networks);
    for (const network of tx.networks.all().filter((each) => each.spec.driver === OVERLAY_DRIVER)) {
      const gainsOption = names.has(network.spec.name) && !network.spec.ingress && !hasEncryptedOption(network.spec);
      if (gainsOption || (dataPath && isDirect(network.spec))) encrypt(tx, network, { gainsOption });
    }
    return Cluster.encode(cluster).finish().byteLength;
  };
}

/** A direct network cannot be encrypted, so it becomes an ordinary overlay. Its tasks need new interfaces for that. */
function encrypt(tx: WriteTx, network: NormalizedNetwork, { gainsOption }: { readonly gainsOption: boolean }): void {
  const { [DATAPATH_OPTION]: _, ...kept } = network.spec.options;
  const options = gainsOption ? { ...kept, [ENCRYPTED_OPTION]: "" } : kept;
  tx.networks.update({ ...network, spec: { ...network.spec, options } });
  if (!isDirect(network.spec)) return;
  for (const task of tx.tasks.all())
    if (wantsToRun(task.desiredState) && task.networks.some(({ networkId }) => networkId === network.id))
      tx.tasks.update({ ...task, desiredState: TaskState.SHUTDOWN });
}
