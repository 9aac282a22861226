// Runs the command of a restore test or a scrub in a temporary container that has staged copies and no network.

import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError, preconditionError } from "../../proto/base/errors.ts";
import { sanitizeLine } from "../../proto/base/sanitize.ts";
import { printDuration } from "../../proto/base/units.ts";
import { ContainerConfig } from "../../proto/gen/containers.ts";
import { ContainerSpec, type Mount, Mount_Type, type Resources } from "../../proto/gen/specs.ts";
import type { ContainerImages } from "../container/deps.ts";
import type { CopyDirs, RunTestCommand } from "../volume/types.ts";
import type { Engine, EngineContainer } from "./types.ts";

/** With the rest of the error, it must fit in a job's status. */
const OUTPUT_LENGTH_MAX = 700;
const NO_HEALTH_CHECK: readonly string[] = ["NONE"];

interface TestCommandDeps {
  readonly engine: Pick<Engine, "create">;
  readonly images: ContainerImages;
  readonly clock: Clock;
}

export function testCommandRunner({ clock, engine, images }: TestCommandDeps): RunTestCommand {
  return async ({ container: spec = ContainerSpec.create(), limits, serviceId, timeoutMs }, dir, signal) => {
    const image = await images.provide({ ...spec, serviceId }, () => undefined, signal);
    const config = configOf({ ...spec, image: image.id }, limits, dir);
    const container = await engine.create({ name: "", owner: "build", isPlaced: true, config }, signal);
    await using held = new AsyncDisposableStack();
    held.defer(() => container.remove({ force: true, volumes: true }));
    let output = Buffer.alloc(0);
    const onOutput = (bytes: Buffer): void => {
      output = Buffer.concat([output, bytes]).subarray(-OUTPUT_LENGTH_MAX);
    };
    const deadline = { clock, ms: timeoutMs, what: "the command", parent: signal };
    const failure = await withDeadline(deadline, (until) => runToEnd(container, onOutput, until)).catch(
      (error: unknown) => {
        if (!isSwarmError(error, "DeadlineExceeded")) throw error;
        return `did not finish within its timeout of ${printDuration(timeoutMs)}`;
      },
    );
    if (failure === undefined) return;
    const end = sanitizeLine(
      output
        .toString()
        .trim()
        .replaceAll(/\s*\n\s*/g, " | "),
    ).slice(-OUTPUT_LENGTH_MAX);
    throw preconditionError(`the command ${failure}${end === "" ? "" : `: ${end}`}`);
  };
}

function configOf(spec: ContainerSpec, limits: Resources | undefined, dir: CopyDirs): ContainerConfig {
  const { seccomp, shmBytes } = spec;
  const scratch = spec.mounts.filter(({ type }) => type === Mount_Type.VOLUME);
  const mounts: readonly Mount[] = spec.mounts.map((each) =>
    scratch.includes(each)
      ? { ...each, type: Mount_Type.BIND, source: typeof dir === "string" ? dir : dir(each.source) }
      : each,
  );
  const idmappedBinds: readonly string[] = scratch.map(({ target }) => target);
  return ContainerConfig.create({
    container: { ...spec, mounts, logDriver: "none", healthcheck: { test: NO_HEALTH_CHECK } },
    limits,
    options: { seccomp, shmBytes, idmappedBinds },
    networkMode: "none",
  });
}

/** Returns how the command failed, or undefined if it succeeded. */
export async function runToEnd(
  container: EngineContainer,
  onOutput: (bytes: Buffer) => void,
  signal: AbortSignal,
): Promise<string | undefined> {
  const attached = await container.attach({ stdin: false }, signal);
  const read = async (stream: "stdout" | "stderr"): Promise<void> => {
    for await (const bytes of attached[stream]) onOutput(bytes as Buffer);
  };
  try {
    await container.start();
    const ended = Promise.all([container.wait("not-running", signal), read("stdout"), read("stderr")]);
    const [{ exitCode }] = await abortable(ended, signal);
    if (exitCode === 0) return undefined;
    return `exited with code ${exitCode}${container.view().state.oomKilled ? " (out of memory)" : ""}`;
  } finally {
    attached.close();
  }
}
