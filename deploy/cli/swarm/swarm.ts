// `tsswarm swarm`: creates, joins, updates and leaves a cluster.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { parseBytes, parseDuration } from "../../../proto/base/units.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import { ClusterSpec, NodeRole, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { stateRestoreStatus } from "../../client/operations/system/wait.ts";
import { reportUnconfirmedUsers } from "../../client/operations/system/warnings.ts";
import { printing } from "../progress.ts";
import { type Context, inform, print, warn } from "../context.ts";
import { helpText, terminalWidth } from "../help.ts";
import { addSwitch, collect, validatedBy } from "../options.ts";
import { addAcmeUpdateFlags, changeAcme, readAcme } from "./acme.ts";
import { LONG_TIMEOUT_MS } from "../../../proto/rpc/limits.ts";
import { addAutolockCommands, reportAutolock, unlockKeyText } from "./autolock.ts";
import { warnOfRaftFlags } from "./raft-flags.ts";
import { warnOfDefaultLogFlags } from "./default-log.ts";
import { untilEncryptionApplied } from "./encryption.ts";
import { addTunnelKey } from "./tunnel-key.ts";
import { addCa } from "./ca.ts";
import { addJoinToken, joinTokenText } from "./join-token.ts";
import { addTokenCommands } from "./stored-tokens.ts";
import { type TokenOptions, tokenOf } from "./token-file.ts";
import { addPoolFlags, addPoolUpdateFlags, hasPoolFlags, poolFlagsOf, poolsOf } from "./pools.ts";
import { addRedisFlags } from "./redis.ts";
import {
  type SwarmUpdateOptions,
  addSettings,
  changeSettings,
  changedCluster,
  parseTrashPeriod,
  updateSwarm,
} from "./update.ts";
import { addWebhookCommands } from "./webhook.ts";
import { changeWebhooks, readWebhooks } from "./webhook-flags.ts";
import { addManagerFlags } from "./managers.ts";
import { addClusterRouteFlags, routerFlagsOf } from "./router.ts";

const AVAILABILITY: Readonly<Record<string, NodeSpec_Availability>> = {
  active: NodeSpec_Availability.ACTIVE,
  pause: NodeSpec_Availability.PAUSE,
  drain: NodeSpec_Availability.DRAIN,
};

/** Parses "active", "pause" or "drain". Throws InvalidArgument otherwise. */
export function availabilityOf(text: string): NodeSpec_Availability {
  const availability = AVAILABILITY[text.toLowerCase()];
  if (availability === undefined) {
    throw invalid(`invalid availability "${text}", only active, pause and drain are supported`);
  }
  return availability;
}

interface AddressOptions {
  readonly listenAddr: string;
  readonly advertiseAddr: string;
  readonly dataPathAddr: string;
  readonly availability: string;
}

interface InitOptions extends AddressOptions, SwarmUpdateOptions {
  readonly forceNewCluster?: boolean;
}

export function addSwarm(command: Command, context: Context): void {
  const { signal } = context;
  addWebhookCommands(command, context);
  const addressFlags = (subcommand: Command): Command =>
    subcommand
      .option("--listen-addr <node-addr>", 'Listen address (format: "<ip|interface>[:port]")', "")
      .option("--advertise-addr <string>", 'Advertised address (format: "<ip|interface>[:port]")', "")
      .option(
        "--data-path-addr <string>",
        'Address or interface to use for data path traffic (format: "<ip|interface>")',
        "",
      )
      .option("--availability <string>", 'Availability of the node ("active", "pause", "drain")', "active");

  addSettings(
    addPoolFlags(
      addressFlags(command.command("init").description("Create a cluster with this host as its first manager")),
    ),
  )
    .option(
      "--force-new-cluster",
      "Create a new cluster from this manager's state after the others are permanently lost",
    )
    .action(async (options: InitOptions) => {
      const webhooks = await readWebhooks(context, options);
      const acme = await readAcme(context, options);
      const local = await context.local();
      const spec = { ...changedCluster(ClusterSpec.create({ name: "default" }), options), ...poolsOf(options) };
      const { listenAddr, advertiseAddr, dataPathAddr, forceNewCluster = false } = options;
      warnOfDefaultLogFlags(context, options);
      warnOfRaftFlags(context, options);
      const availability = availabilityOf(options.availability);
      const request = { listenAddr, advertiseAddr, dataPathAddr, availability, spec, forceNewCluster };
      const made = await local.swarmInit(request, { signal });
      print(context, `Swarm initialized: current node (${made.nodeId}) is now a manager.\n`);
      print(context, joinTokenText("worker", { token: made.joinTokenWorker, addr: made.addr }));
      print(
        context,
        "To add a manager to this swarm, run 'tsswarm swarm join-token manager' and follow the instructions.\n",
      );
      const { addressNote = "", unlockKey = "" } = made;
      const changesLock = forceNewCluster && options.autolock !== undefined;
      if (unlockKey !== "" && !changesLock) print(context, unlockKeyText(unlockKey));
      if (addressNote !== "") inform(context, addressNote);
      if (made.kernelWarning !== undefined) warn(context, labeled(made.kernelWarning));
      // A cluster created from existing state retains its settings, so these are applied separately.
      const { networkIsolation, onVolumeUnavailable } = options;
      if (forceNewCluster && onVolumeUnavailable !== undefined) await changeSettings(context, { onVolumeUnavailable });
      if (forceNewCluster && networkIsolation !== undefined) await changeSettings(context, { networkIsolation });
      const { encryptDataPath, tunnelPort } = options;
      if (forceNewCluster && (encryptDataPath ?? tunnelPort) !== undefined)
        await changeSettings(context, { encryptDataPath, tunnelPort });
      const { defaultLogDriver, defaultLogOpt = [] } = options;
      if (forceNewCluster && defaultLogDriver !== undefined)
        await changeSettings(context, { defaultLogDriver, defaultLogOpt });
      if (forceNewCluster && hasPoolFlags(options)) await changeSettings(context, poolFlagsOf(options));
      const { autolock, maxSnapshots, snapshotInterval } = options;
      if (forceNewCluster && maxSnapshots !== undefined) await changeSettings(context, { maxSnapshots });
      if (forceNewCluster && snapshotInterval !== undefined) await changeSettings(context, { snapshotInterval });
      if (changesLock) {
        await changeSettings(context, { autolock: autolock === true });
        await reportAutolock(context);
      }
      const routerFlags = routerFlagsOf(options);
      if (forceNewCluster && routerFlags !== undefined) await changeSettings(context, routerFlags);
      await changeAcme(context, acme);
      await changeWebhooks(context, webhooks);
      if (forceNewCluster) reportUnconfirmedUsers(printing(context), await stateRestoreStatus(context));
      else if (encryptDataPath === true) await untilEncryptionApplied(context, { encryptDataPath });
    });

  addressFlags(
    command
      .command("join")
      .description("Join a cluster as a worker or manager, depending on the token")
      .argument("<host:port>", "Address of a manager"),
  )
    .option("--token <string>", "Token for entry into the cluster")
    .option("--token-file <file>", 'Read the token from a file ("-" for STDIN)')
    .action(async (remote: string, options: AddressOptions & TokenOptions, join: Command) => {
      const token = await tokenOf(context, options, join);
      const local = await context.local();
      const { listenAddr, advertiseAddr, dataPathAddr } = options;
      const availability = availabilityOf(options.availability);
      const request = { remoteAddrs: [remote], token, listenAddr, advertiseAddr, dataPathAddr, availability };
      const joined = await local.swarmJoin(request, { signal });
      print(context, `This node joined a swarm as a ${joined.role === NodeRole.MANAGER ? "manager" : "worker"}.`);
      if (joined.kernelWarning !== undefined) warn(context, labeled(joined.kernelWarning));
    });

  addJoinToken(command, context);
  addCa(command, context);
  addTokenCommands(command, context);
  addAutolockCommands(command, context);
  addTunnelKey(command, context);

  const update = addAcmeUpdateFlags(addSettings(command.command("update").description("Update the swarm")));
  addSwitch(update, { flag: "--image-check", help: "Check daily for outdated images, and raise an alert for them" });
  addSwitch(update, {
    flag: "--cluster-check",
    help: 'Run "doctor --cluster" daily, and raise an alert for new risks',
  });
  addRedisFlags(addPoolUpdateFlags(addClusterRouteFlags(addManagerFlags(update))))
    .option(
      "--task-history-bytes <bytes>",
      "Maximum size of the task history per service (default 1MiB)",
      validatedBy(parseBytes),
    )
    .option(
      "--task-history-age <duration>",
      "Maximum age of ended tasks in the history (default 168h)",
      validatedBy(parseDuration),
    )
    .option(
      "--node-prune-after <duration>",
      "Remove workers that have been down for this long (default 0 = never)",
      validatedBy(parseDuration),
    )
    .option(
      "--trash-period <duration>",
      "How long removed data can be restored (default 3d)",
      validatedBy(parseTrashPeriod),
    )
    .option("-y, --yes", "Do not prompt before shortening the trash period")
    .option("--reboot-window <string>", 'When to reboot nodes that need it, such as "Sun 03:00-05:00", or "none"')
    .option("--reboot-time-zone <string>", "IANA time zone of the reboot window (default UTC)")
    .option(
      "--heartbeat-url <url>",
      'Post to this URL every minute while there is a quorum ("-" reads it from STDIN, "none" removes it)',
    )
    .option("--webhook-rm <webhook>", "Remove a webhook by ID or URL", collect)
    .action((options: SwarmUpdateOptions) => {
      if (Object.keys(options).some((key) => key !== "yes")) return updateSwarm(context, options);
      print(context, helpText(update, terminalWidth(context.stdout)));
      return undefined;
    });

  command
    .command("leave")
    .description("Leave the cluster")
    .option("-f, --force", "Force this node to leave the cluster, ignoring warnings")
    .action(async (options: { force?: boolean }) => {
      const local = await context.local();
      const { warnings } = await local
        .swarmLeave({ force: options.force === true }, { signal, timeoutMs: LONG_TIMEOUT_MS })
        .catch((error: unknown) => {
          if (signal.aborted) inform(context, 'The node continues to leave. Run "tsswarm swarm leave" to wait for it.');
          throw error;
        });
      print(context, "Node left the swarm.");
      for (const warning of warnings)
        warn(context, labeled(reworded(warning, (text) => withBackupAges(text, context.now()))));
    });
}
