// Checks that this node can start a container on the default bridge. It needs no image: its only file is tsswarm-init.

import { chmod, copyFile, mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { defaultInitPath } from "../../native/index.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { ContainerConfig } from "../../proto/gen/containers.ts";
import { longId } from "./deps.ts";
import type { ContainerEngine } from "./engine.ts";
import { runToEnd } from "./test-command.ts";

interface TestContainerDeps {
  readonly engine: Pick<ContainerEngine, "create" | "lend">;
  readonly random: Random;
  /** A temporary directory for the root file system. */
  readonly dir: string;
}

export async function runTestContainer({ dir, engine, random }: TestContainerDeps, signal: AbortSignal): Promise<void> {
  await using held = new AsyncDisposableStack();
  held.defer(() => rm(dir, { recursive: true, force: true }));
  await mkdir(dir, { recursive: true });
  await chmod(dir, 0o755);
  await copyFile(defaultInitPath(), join(dir, "init"));
  const image = `sha256:${longId(random)}`;
  held.use(engine.lend({ id: image, layers: [dir], config: {} }));
  const args: readonly string[] = ["/init", "--sleep", "0"];
  const config = ContainerConfig.create({ container: { image, args, logDriver: "none" } });
  const container = await engine.create({ name: "", owner: "build", config }, signal);
  held.defer(() => container.remove({ force: true, volumes: true }));
  const failure = await runToEnd(container, () => undefined, signal);
  if (failure !== undefined) throw preconditionError(`it ${failure}`);
}
