// What nodes report for the tasks of an image with a VOLUME.

import { ContainerStatus } from "../../../proto/gen/objects.ts";
import { anonymousPaths } from "../../../proto/model/image/volumes.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { FakeCluster } from "./fake-cluster.ts";

/** Reports the path for each running task that has no named volume there, and lets the cluster settle. */
export function reportAnonymousVolumes(cluster: FakeCluster, path: string): void {
  cluster.commit((tx) => {
    for (const task of tx.tasks.all()) {
      const paths = anonymousPaths(task.spec.container.mounts, [path]);
      if (task.status.state !== TaskState.RUNNING || paths.length === 0) continue;
      const container = ContainerStatus.create({ anonymousVolumes: { paths } });
      tx.tasks.update({ ...task, status: { ...task.status, container } });
    }
  });
  cluster.settle();
}
