// `tsswarm lab`: runs a cluster on this host for experiments and fault injection. Each node is a network namespace with
// its own daemon.

import { spawn } from "node:child_process";
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { Option, type Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { ago, parseDuration } from "../../../proto/base/units.ts";
import { type Context, print } from "../context.ts";
import { printList } from "../format/list.ts";
import { addSwitch, collect, parseIntegerFlag } from "../options.ts";
import { untilUp } from "../../lab/cluster.ts";
import { type Lab, MANAGERS_MAX, NODES_MAX, listLabs, nodeOf, labNodePaths, planLab, readLab } from "../../lab/lab.ts";
import { type Direction, cutNode, healNode } from "../../lab/network.ts";
import { BIN_DIR, daemonPid, removePidFile, killDaemon, powerOff, startDaemon } from "../../lab/process.ts";
import { TOPOLOGIES, type Topology } from "../../lab/topology.ts";
import { labDown, labUp } from "../../lab/up-down.ts";

interface Named {
  readonly name: string;
}

interface UpOptions extends Named {
  readonly managers: string;
  readonly workers: string;
  readonly dispatcherHeartbeat?: string;
  readonly metrics?: boolean;
  readonly encryptDataPath?: boolean;
  readonly cdiSpecDir?: string;
  readonly topology: Topology;
  readonly delay?: string;
  readonly nodeGenericResource?: readonly string[];
}

export function addLab(command: Command, context: Context): void {
  const { signal } = context;
  const named = (subcommand: Command): Command => subcommand.option("--name <name>", "Name of the lab", "lab");
  /** Adds a subcommand that acts on one node. */
  const onNode = (name: string, description: string, act: (lab: Lab, node: string) => Promise<void>): void => {
    named(command.command(name).description(description).argument("<node>")).action(
      async (node: string, options: Named) => {
        const lab = await readLab(options.name);
        await act(lab, nodeOf(lab, node).name);
      },
    );
  };

  addSwitch(named(command.command("up").description("Create a cluster on this host")), {
    flag: "--encrypt-data-path",
    help: "Encrypt the traffic between nodes (default true)",
  })
    .option("--managers <number>", "Number of managers", "1")
    .option("--workers <number>", "Number of workers", "2")
    .option(
      "--dispatcher-heartbeat <duration>",
      "Heartbeat period; a node is down after three missed heartbeats (default 5s)",
    )
    .option(
      "--node-generic-resource <resource>",
      "Generic resource that nodes advertise ([NODE:]gpu=4, [NODE:]gpu=UUID1)",
      collect,
    )
    .option("--cdi-spec-dir <directory>", "Directory of CDI specifications for every node", (path) => resolve(path))
    .option("--metrics", "Serve metrics on port 9323 of every node")
    .addOption(new Option("--topology <topology>", "Network between the nodes").choices(TOPOLOGIES).default("flat"))
    .option("--delay <duration>", "Delay in each direction of every site's uplink (needs --topology sites)")
    .action(async (options: UpOptions) => {
      mustBeRoot();
      const managers = parseIntegerFlag(options.managers, { flag: "--managers", min: 1, max: MANAGERS_MAX });
      const workers = parseIntegerFlag(options.workers, { flag: "--workers", min: 0, max: NODES_MAX });
      const heartbeat = options.dispatcherHeartbeat;
      const heartbeatPeriodMs = heartbeat === undefined ? undefined : parseDuration(heartbeat);
      const lab = planLab({
        name: options.name,
        managers,
        workers,
        nowMs: context.now(),
        heartbeatPeriodMs,
        metrics: options.metrics,
        encryptDataPath: options.encryptDataPath,
        cdiSpecDir: options.cdiSpecDir,
        topology: options.topology,
        delayMs: options.delay === undefined ? undefined : parseDuration(options.delay),
        genericResources: options.nodeGenericResource,
      });
      await labUp(lab, signal);
      const flag = options.name === "lab" ? "" : ` --name ${options.name}`;
      print(
        context,
        `Lab "${lab.name}" is up: ${lab.nodes.map((node) => `${node.name} (${node.address})`).join(", ")}.`,
      );
      print(context, `Try: tsswarm lab exec${flag} m1 -- tsswarm node ls`);
    });

  command
    .command("ls")
    .alias("list")
    .description("List labs and their nodes")
    .action(async () => {
      const rows = (await listLabs()).flatMap((lab) =>
        lab.nodes.map((node) => {
          const pid = daemonPid(lab, node.name);
          return {
            Lab: lab.name,
            Node: node.name,
            Role: node.role,
            Address: node.address,
            Daemon: pid === undefined ? "stopped" : `running (${pid})`,
            Created: ago(lab.createdAtMs, context.now()),
          };
        }),
      );
      const columns = ["Lab", "Node", "Role", "Address", "Daemon", "Created"].map(
        (field) => [field.toUpperCase(), field] as const,
      );
      printList(context, { rows, columns, id: "Node" }, {});
    });

  named(
    command
      .command("exec")
      .description("Run a command in a node's network namespace, with tsswarm connected to its daemon"),
  )
    .argument("<node>")
    .argument("<command...>")
    .action(async (node: string, words: readonly string[], options: Named) => {
      const lab = await readLab(options.name);
      const command = words[0] === "--" ? words.slice(1) : words;
      await execOn(context, { lab, node: nodeOf(lab, node).name, words: command });
    });

  onNode("kill", "Kill a node's daemon with SIGKILL, leaving its containers running", killDaemon);
  onNode("power-off", "Simulate a power failure: kill a node's daemon, shims and containers", powerOff);
  onNode("start", "Start a node's stopped daemon", async (lab, name) => {
    await forgetPidIfDead(lab, name);
    await startDaemon(lab, nodeOf(lab, name));
    await untilUp(lab, nodeOf(lab, name), signal);
  });
  onNode("heal", "Reconnect a node to the network", (lab, node) => healNode(lab, node, signal));
  onNode("logs", "Show the log of a node's daemon", async (lab, node) => {
    await pipeline(createReadStream(labNodePaths(lab.name, node).log), context.stdout, { end: false, signal });
  });

  named(command.command("cut").description("Disconnect a node by silently dropping its packets"))
    .argument("<node>")
    .addOption(
      new Option("--direction <direction>", "Direction of the traffic to drop")
        .choices(["in", "out", "both"])
        .default("both"),
    )
    .action(async (node: string, options: Named & { direction: Direction }) => {
      const lab = await readLab(options.name);
      await cutNode(lab, { node: nodeOf(lab, node).name, direction: options.direction }, signal);
    });

  named(command.command("down").description("Remove a lab and all its data"))
    .option("--all", "Remove all labs")
    .action(async (options: Named & { all?: boolean }) => {
      const labs = options.all === true ? await listLabs() : [await readLab(options.name)];
      for (const lab of labs) {
        await labDown(lab, signal);
        print(context, `Lab "${lab.name}" is down.`);
      }
    });
}

async function forgetPidIfDead(lab: Lab, node: string): Promise<void> {
  if (daemonPid(lab, node) === undefined) await removePidFile(lab, node);
}

function mustBeRoot(): void {
  if (process.getuid?.() !== 0)
    throw new SwarmError(
      "PermissionDenied",
      "a lab needs root to create namespaces, cgroups and containers: run the command with sudo",
    );
}

/** Runs a command in the current terminal and working directory, and exits with its status. */
async function execOn(
  context: Context,
  request: { readonly lab: Lab; readonly node: string; readonly words: readonly string[] },
): Promise<void> {
  const paths = labNodePaths(request.lab.name, request.node);
  const env = {
    ...context.env,
    TSSWARM_HOST: `unix://${paths.socket}`,
    PATH: `${BIN_DIR}:${context.env["PATH"] ?? "/usr/bin:/bin"}`,
  };
  const child = spawn("nsenter", [`--net=/run/netns/${paths.netns}`, "--", ...request.words], {
    stdio: "inherit",
    env,
  });
  const code = await new Promise<number>((resolve, reject) => {
    child.on("error", reject);
    // The terminal sends signals to the child directly, so they need no forwarding.
    child.on("close", (exitCode, exitSignal) => resolve(exitCode ?? (exitSignal === null ? 1 : 128)));
  });
  context.exit(code);
}
