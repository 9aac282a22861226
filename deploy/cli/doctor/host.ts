// `tsswarm doctor`: checks that this host can run containers. Each check exercises the feature, cleans up after itself,
// and says how to fix a failure.

import { accessSync, constants, existsSync, statfsSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  AppArmor,
  type KernelCheck,
  type StorageDriver,
  checkContainer,
  checkKernel,
  findHaproxy,
  usernsObstacle,
} from "../../../native/index.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { DEFAULT_STATE_DIR, configuredHaproxy, configuredStateDir } from "../../config-file.ts";
import { isInstalled } from "../../../proto/base/installed.ts";
import { type Context, print } from "../context.ts";
import { checkAppArmor } from "./apparmor.ts";
import { checkFirewall } from "./firewall.ts";
import { checkIsolation } from "./isolation.ts";
import { portHolders } from "./port-holders.ts";
import { checkPorts, storedClusterPort } from "./ports.ts";
import { checkStorage } from "./storage.ts";
import { checkVolumeEngines } from "./volumes.ts";

/** For the check of user namespaces. Any range will do, because nothing runs in it. */
const ID_MAP = { uid: 2 ** 30, gid: 2 ** 30, size: 65_536 };

const FREE_BYTES_MIN = 1_073_741_824;
/** The same threshold as the warning in `tsswarm node ls`. */
const NEARLY_FULL_PERCENT = 90;

export async function checkHost(
  context: Context,
  options: { readonly stateDir?: string; readonly format?: string },
): Promise<void> {
  const configured = readStateDir(context);
  const stateDir = options.stateDir ?? configured.stateDir;
  const dir = join(nearestExisting(stateDir), `tsswarm-check-${process.pid}`);
  const { storage, checks: storageChecks } = await checkStorage({ dir, stateDir }, context);
  const checks = [
    ...(await checkKernel(context.signal)),
    ...storageChecks,
    ...(await checkContainer({ dir, storage, clock }, context.signal)),
    ...(await checkUserNamespaces(dir, storage, context.signal)),
    ...(await checkAppArmor(new AppArmor(context.env))),
    ...(await checkIsolation(context)),
    ...(await checkFirewall(stateDir, context.signal)),
    ...checkPorts({
      holders: portHolders(),
      hasDockerd: isInstalled("dockerd", context.env),
      clusterPort: storedClusterPort(stateDir),
    }),
    await checkHaproxy(context),
    ...checkVolumeEngines(context.env),
    checkStateDir(stateDir),
    ...configured.failures,
  ];
  if (options.format === "json") print(context, JSON.stringify(checks));
  else {
    const width = Math.max(...checks.map((check) => check.name.length));
    for (const check of checks)
      print(context, `${verdict(check).padEnd(7)}  ${check.name.padEnd(width)}  ${check.detail}`);
  }
  if (checks.every((check) => check.ok || check.optional)) return;
  context.exit(1);
}

/** An unreadable daemon.json is reported as a failed check, so that the other checks still run. */
function readStateDir({ env }: Context): { readonly stateDir: string; readonly failures: readonly KernelCheck[] } {
  try {
    return { stateDir: configuredStateDir(env), failures: [] };
  } catch (error) {
    return { stateDir: DEFAULT_STATE_DIR, failures: [{ name: "daemon.json", ok: false, detail: errorText(error) }] };
  }
}

async function checkHaproxy({ env, signal }: Context): Promise<KernelCheck> {
  const check = { name: "haproxy", optional: true } as const;
  try {
    const { path, version, warning } = await findHaproxy(configuredHaproxy(env), signal);
    return { ...check, ok: warning === undefined, detail: warning ?? `version ${version} at ${path}` };
  } catch (error) {
    signal.throwIfAborted();
    return { ...check, ok: false, detail: `this node cannot serve routes: ${errorText(error)}` };
  }
}

function verdict({ ok, optional }: KernelCheck): string {
  if (ok) return "ok";
  return optional ? "without" : "MISSING";
}

function nearestExisting(path: string): string {
  return existsSync(path) ? path : nearestExisting(dirname(path));
}

/** Checks that the directory, or its nearest existing parent, is writable and has free space. */
function checkStateDir(stateDir: string): KernelCheck {
  // Scripts select the check by this name.
  const name = "state folder";
  const dir = nearestExisting(stateDir);
  try {
    accessSync(dir, constants.W_OK);
    const { bavail, bfree, blocks, bsize } = statfsSync(dir);
    const free = bavail * bsize;
    const percent = Math.floor((100 * (blocks - bfree)) / Math.max(1, blocks - bfree + bavail));
    const warning = percent < NEARLY_FULL_PERCENT ? "" : `, the disk is ${percent}% full: see "tsswarm system df"`;
    const room = `${printBytes(free)} free in ${dir}${warning}`;
    if (free >= FREE_BYTES_MIN) return { name, ok: true, detail: room };
    return { name, ok: false, detail: `only ${room}; images and logs need at least ${printBytes(FREE_BYTES_MIN)}` };
  } catch (error) {
    return { name, ok: false, detail: `cannot write to ${dir}: ${errorText(error)}` };
  }
}

/** `dir` is a scratch directory. Returns no check unless the user is root. */
async function checkUserNamespaces(
  dir: string,
  storage: StorageDriver,
  signal: AbortSignal,
): Promise<readonly KernelCheck[]> {
  if (process.getuid?.() !== 0) return [];
  const probe = { dir, storage, idMap: ID_MAP, clock };
  const obstacle = await usernsObstacle(probe, signal);
  const detail = obstacle ?? "user namespaces with idmapped mounts, used for --userns private";
  return [{ name: "userns", optional: true, ok: obstacle === undefined, detail }];
}
