// Classifies the CLI's commands for the marker test, which fails for one that it has not run and that is not listed here.

import type { Command } from "commander";
import { commandTree, loadProgram } from "../../../support/cli/cli-program.ts";

const lines = (text: string): readonly string[] => text.trim().split(/,\s+/);

/** They succeed and change nothing. CONTAINER is replaced. */
export const READS: readonly string[] = lines(`
  stack ls, stack ps --no-trunc bank, stack services bank, stack wait bank, stack config --deployed bank,
  stack config --deployed bank --history, service ls, service ps --no-trunc bank_web, service history bank_web,
  service history --format json bank_web, service diff bank_web 1 2, service stats --no-stream, service logs bank_web,
  logs -p bank, releases bank, releases --format json bank, env ls vault, env ls --format json vault,
  service rebalance --dry-run, why bank_web, why bank_crash, top --no-stream, diff --since 1h,
  diff --since 1h --format json, system events --since 1 --until now, system events --since 1 --until now --format json,
  system df -v, audit, audit --format json, info, version, alert ls, operation ls, trash ls, capsule ls, route ls, route inspect bank.test,
  route ca, secret ls, secret inspect bank_key bank_users, config ls, config inspect page, network ls,
  network inspect -v bank_default, network doctor, node ls, node inspect m1 w1, node ps w1, node stats --no-stream,
  node drain --plan w1, user ls, user inspect other, swarm token ls, swarm webhook ls, swarm ca, volume ls,
  volume operations, volume backups --cluster-state, volume destination ls, image ls, image inspect tsswarm/demo:1,
  image history tsswarm/demo:1, builder du, container ls -a --no-trunc, container logs CONTAINER, container diff CONTAINER,
  container port CONTAINER, container stats --no-stream, context ls, context show, context inspect`);

/** They may fail, because they find risks or have nothing to do. */
export const MAY_FAIL: readonly string[] = lines(`
  status --all, status --all --format json,
  doctor, doctor --cluster, whatif --each, node reboot --plan w1, service pause bank_web, service resume bank_web,
  trash restore bank, trash purge bank,
  service promote bank_web, stack cancel bank, stack expire bank, route retry bank.test, sso inspect, swarm webhook test,
  system restore --rebuild, system upgrade --status, operation cancel deploy-, secret rm bank_key, network rm bank_default`);

/** The values are what their owner asks these for. The control run uses some. */
const SHOW_VALUES = lines(`inspect, stack config, service inspect, container inspect, container top, capsule inspect`);

/** They take no service, secret or credential, or print only a name, an ID or the data that they are asked for. */
const UNRELATED = lines(`
  lab *, completion *, context *, builder *, image *, config *, sso set, sso rm, search, logout, dashboard, port-forward,
  swarm init, swarm join, swarm join-token, swarm token revoke, swarm unlock, swarm unlock-key, swarm tunnel-key,
  stack protect, stack unprotect, node add, node promote, node demote, node update, user rotate, user update, user rm,
  network create, network prune, network connect, network disconnect, system prune, system dial-stdio, system shutdown,
  container attach, container commit, container cp, container create, container export, container kill, container pause,
  container prune, container rename, container restart, container rm, container run, container start, container stop,
  container unpause, container update, container wait,
  volume convert, volume create, volume inspect, volume rm, volume prune, volume use, volume forget, volume snapshots, volume failover,
  volume unfence, volume restore, volume move, volume cancel, volume destination *`);

/** These need a Docker Swarm. test/migrate has one. */
const NEED_DOCKER = ["migrate *"];

function nameOf(command: Command): string {
  return command.parent?.parent ? `${nameOf(command.parent)} ${command.name()}` : command.name();
}

/** The commands that are neither listed nor begin one of the lines that ran. A shortcut such as `ps` counts as its command. */
export async function unclassified(ran: readonly string[]): Promise<readonly string[]> {
  const leaves = commandTree(await loadProgram()).filter(({ commands }) => commands.length === 0);
  const listed = [...SHOW_VALUES, ...UNRELATED, ...NEED_DOCKER];
  const isKnown = (name: string): boolean =>
    ran.some((line) => `${line} `.startsWith(`${name} `)) ||
    listed.some((entry) => (entry.endsWith("*") ? name.startsWith(entry.slice(0, -1)) : entry === name));
  const known = new Set(leaves.filter((each) => isKnown(nameOf(each))).map((each) => each.description()));
  return leaves
    .filter((each) => !isKnown(nameOf(each)) && (nameOf(each).includes(" ") || !known.has(each.description())))
    .map(nameOf);
}
