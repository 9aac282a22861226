// Connects upgrades and reboots to this host. None of it loads lazily, because an upgrade replaces the daemon's files.

import { readFileSync } from "node:fs";
import { uptime } from "node:os";
import { join } from "node:path";
import {
  type AgentComponents,
  checkReferrals,
  fetchPackageImage,
  removePackageImages,
  runTestContainer,
} from "../../../agent/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText, preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import type { PackageInfo } from "../../../proto/gen/maintenance.ts";
import type { NodeLock } from "../autolock/node-lock.ts";
import type { DaemonContext } from "../components.ts";
import { Host } from "./host.ts";
import { PROGRAMS } from "./installer-package.ts";
import { Installer } from "./installer.ts";
import { PackageStore } from "./packages.ts";
import { isRebootRequired } from "./reboot-required.ts";
import { hostSystemd } from "./systemd.ts";

const VERIFY_MS = 60_000;

interface HostContext extends DaemonContext {
  readonly components: AgentComponents;
  readonly installed: PackageInfo | undefined;
  readonly lock: NodeLock;
}

export function openHost({ clock, components, installed, lock, logger, options, random }: HostContext): Host {
  const { engine, executor, images, loginsFor, peers, registries } = components;
  const { stateDir } = options;
  // Lab nodes share a kernel, so tests give each a directory with its own boot ID and reboot-required file.
  const root = process.env["TSSWARM_TEST_HOST_ROOT"] ?? "/";
  return new Host({
    clock,
    logger: logger.child("maintenance"),
    stateDir,
    installed,
    bootId: readFileSync(join(root, "proc/sys/kernel/random/boot_id"), "utf8").trim(),
    needsReboot: () => isRebootRequired(root, { nowMs: clock.now(), uptimeMs: 1_000 * uptime() }),
    needsUnlock: () => lock.needsUnlock(process.env),
    systemd: hostSystemd(process),
    installer: new Installer({ stateDir }),
    packages: new PackageStore({
      dir: join(stateDir, "packages"),
      programs: PROGRAMS,
      fetchImage: async (id, signal) => (await fetchPackageImage({ clock, images, peers }, id, signal)).layers[0] ?? "",
      removeImages: (signal) => removePackageImages(images, signal),
    }),
    verify: (parent) =>
      withDeadline({ clock, ms: VERIFY_MS, what: "the container", parent }, (signal) =>
        runTestContainer({ engine, random, dir: join(stateDir, "images/tmp/test-container") }, signal),
      ).catch((error: unknown) => {
        if (error instanceof AssertionError) throw error;
        throw preconditionError(`a test container failed: ${errorText(error)}`);
      }),
    checkPulls: async (signal) => {
      const ids = [...executor.imagesInUse(engine.imagesInUse()).keys()];
      const found = await Promise.all(ids.map((id) => images.inspect(id).catch(unlessCode("NotFound"))));
      await checkReferrals(
        found.filter((image) => image !== undefined),
        { clock, loginsFor, registries },
        signal,
      );
    },
  });
}
