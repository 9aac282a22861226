// Reads Docker's secrets, which its API withholds, from a temporary task. They pass only through memory.

import { preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { STDOUT, unframed } from "../../client/api/output-frames.ts";
import { type DockerFile, type DockerTask, EXPORT_SERVICE, isRunning } from "../docker-types.ts";
import { all, docker, dockerBytes, withDocker } from "../hosts.ts";
import { type Swarm, dockerManager } from "../survey.ts";
import { HELPER, helperImage } from "./helper.ts";
import { type Move, until } from "./side.ts";

/** The task ends by itself if the command is killed. */
const LIFETIME_S = "600";

/** Returns the contents by name. */
export async function readSecrets(
  move: Move,
  swarm: Swarm,
  secrets: readonly DockerFile[],
): Promise<ReadonlyMap<string, Buffer>> {
  const { client } = move;
  const { manager } = swarm;
  const contents = new Map<string, Buffer>();
  if (secrets.length === 0) return contents;
  const usable = swarm.hosts.filter(
    ({ dockerNode: { Spec, Status } }) => Spec.Availability === "active" && Status.State === "ready",
  );
  const host = usable.find(({ node }) => node.id === manager.node.id) ?? usable[0];
  if (host === undefined)
    throw preconditionError("reading the secrets needs a node that is active in Docker and has tsswarm");
  const Secrets = secrets.map(({ ID, Spec }) => ({
    SecretID: ID,
    SecretName: Spec.Name,
    File: { Name: ID, UID: "0", GID: "0", Mode: 0o400 },
  }));
  const TaskTemplate = {
    ContainerSpec: {
      Image: await helperImage(client, host),
      Command: [HELPER, "--sleep", LIFETIME_S],
      StopSignal: "SIGKILL",
      Secrets,
    },
    LogDriver: { Name: "none" },
    RestartPolicy: { Condition: "none" },
    Placement: { Constraints: [`node.id==${host.dockerNode.ID}`] },
  };
  await removeExport(move);
  let ref = "";
  try {
    const { ID } = await docker<{ ID: string }>(client, manager, "POST /services/create", {
      body: { Name: EXPORT_SERVICE, TaskTemplate },
    });
    await until(move, async () => {
      const [task] = await docker<DockerTask[]>(client, manager, "GET /tasks", { filters: { service: [ID] } });
      if (task?.DesiredState === "shutdown")
        throw preconditionError(`cannot read Docker's secrets: ${task.Status.Err}`);
      ref = task?.Status.ContainerStatus?.ContainerID ?? "";
      return task !== undefined && isRunning(task)
        ? undefined
        : "Docker has not started the task that reads the secrets";
    });
    for (const secret of secrets) {
      const body = { Cmd: [HELPER, "--cat", `/run/secrets/${secret.ID}`], AttachStdout: true };
      const { Id } = await docker<{ Id: string }>(client, host, "POST /containers/{ref}/exec", { ref, body });
      const output = await dockerBytes(client, host, "POST /exec/{ref}/start", { ref: Id, body: {} });
      const frames = await Array.fromAsync(unframed([output], { marksEnd: false }));
      await until(move, async () => {
        const { ExitCode } = await docker<{ ExitCode: number | null }>(client, host, "GET /exec/{ref}/json", {
          ref: Id,
        });
        if ((ExitCode ?? 0) !== 0) throw preconditionError(`cannot read Docker's secret ${secret.Spec.Name}`);
        return ExitCode === null ? `Docker is still reading secret ${secret.Spec.Name}` : undefined;
      });
      contents.set(
        secret.Spec.Name,
        Buffer.concat(frames.flatMap(([stream, data]) => (stream === STDOUT ? [data] : []))),
      );
    }
  } finally {
    // After an interruption, the next command removes it.
    if (!client.signal.aborted) await removeExport(move);
  }
  return contents;
}

export async function removeExport(move: Move): Promise<void> {
  const { client, hosts } = move;
  await dockerBytes(client, dockerManager(hosts), "DELETE /services/{ref}", { ref: EXPORT_SERVICE }).catch(
    unlessCode("NotFound"),
  );
  // Docker removes the container, which has the secrets mounted, only after its service.
  const call = { query: { all: "1" }, filters: { label: [`com.docker.swarm.service.name=${EXPORT_SERVICE}`] } };
  await all(withDocker(hosts), (host) =>
    until(move, async () => {
      const left = await docker<unknown[]>(client, host, "GET /containers/json", call);
      return left.length === 0
        ? undefined
        : `Docker on ${host.name} has not removed the container that read the secrets`;
    }),
  );
}
