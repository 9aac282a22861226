// After a restore, keeps the encryption that the nodes use, because the backup may be from before it was turned on.

import type { EncryptionInUse } from "../../../../proto/gen/dispatcher.ts";
import { Cluster, Network, Task } from "../../../../proto/gen/objects.ts";
import { DATAPATH_OPTION, ENCRYPTED_OPTION, OVERLAY_DRIVER, isDirect } from "../../../../proto/model/network/driver.ts";
import { hasEncryptedOption, storedEncryption } from "../../../../proto/model/network/encryption.ts";
import type { NormalizedNetwork } from "../../../../proto/model/objects.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Write } from "../batch-writer.ts";

const PORTS = { min: 1_024, max: 65_535 };

interface Target {
  view(): ReadTx;
  /** Applies the writes in order, in as many transactions as they need. */
  write(writes: readonly Write[]): Promise<void>;
}

/**
 * A report can only add encryption. Call it for a node that has not connected since the restore.
 *
 * A direct network cannot be encrypted, so it becomes an ordinary overlay, and its tasks are replaced to get new
 * interfaces. They may not fit in one transaction. They are stopped before the network changes, because a repeated call
 * could no longer tell that it was direct.
 */
export async function keepEncryption(target: Target, inUse: EncryptionInUse): Promise<void> {
  const view = target.view();
  const dataPath = inUse.dataPath && view.clusters.all()[0]?.restoredProtection?.hasOptedOut !== true;
  const names = new Set(inUse.networks);
  // Between two transactions, the passes may start replacements on a network that is still direct.
  const replacements: Write[] = [];
  const networkWrites = view.networks.all().flatMap((network) => {
    const { id, spec } = network;
    const gainsOption = names.has(spec.name) && !spec.ingress && !hasEncryptedOption(spec);
    if (spec.driver !== OVERLAY_DRIVER || !(gainsOption || (dataPath && isDirect(spec)))) return [];
    const change: Write = (tx) => {
      const current = tx.networks.get(id);
      if (current === undefined) return 0;
      replacements.push(...stopDirectTasks(tx, current));
      const { [DATAPATH_OPTION]: _, ...kept } = current.spec.options;
      const options = gainsOption ? { ...kept, [ENCRYPTED_OPTION]: "" } : kept;
      tx.networks.update({ ...current, spec: { ...current.spec, options } });
      return Network.encode(current).finish().byteLength;
    };
    return [...stopDirectTasks(view, network), change];
  });
  await target.write([...networkWrites, keepSettings({ ...inUse, dataPath })]);
  await target.write(replacements);
}

function keepSettings({ dataPath, tunnelPort }: EncryptionInUse): Write {
  return (tx) => {
    const [cluster] = tx.clusters.all();
    if (cluster === undefined) return 0;
    // A node that returns late may have missed a change of the port, and the others work with the stored one.
    const isFirst = tx.nodes.all().filter(({ mayRejoin }) => mayRejoin !== true).length <= 1;
    const isValid = tunnelPort >= PORTS.min && tunnelPort <= PORTS.max && tunnelPort !== cluster.spec.dataPathPort;
    const reported = { ...(dataPath && { encryptDataPath: true }), ...(isFirst && isValid && { tunnelPort }) };
    const spec = { ...cluster.spec, ...storedEncryption(reported, cluster.spec) };
    if (spec.encryptDataPath !== cluster.spec.encryptDataPath || spec.tunnelPort !== cluster.spec.tunnelPort)
      tx.clusters.update({ ...cluster, spec });
    return Cluster.encode(cluster).finish().byteLength;
  };
}

function stopDirectTasks(view: ReadTx, network: NormalizedNetwork): readonly Write[] {
  if (!isDirect(network.spec)) return [];
  return view.tasks
    .all()
    .filter((task) => wantsToRun(task.desiredState) && task.networks.some(({ networkId }) => networkId === network.id))
    .map(({ id }) => (tx) => {
      const task = tx.tasks.get(id);
      if (task === undefined || !wantsToRun(task.desiredState)) return 0;
      tx.tasks.update({ ...task, desiredState: TaskState.SHUTDOWN });
      return Task.encode(task).finish().byteLength;
    });
}
