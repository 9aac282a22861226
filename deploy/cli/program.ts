// The table of top-level commands. Nothing runs here, and each command's code is loaded only when it is used.

import { Command } from "commander";
import { VERSION } from "../version.ts";
import type { TopLevelCommand } from "./command-types.ts";
import { withAt } from "./history/at.ts";
import { SHORT_FORMS } from "./short-forms.ts";

const MANAGEMENT = "Management Commands";

export const TOP_LEVEL_COMMANDS: readonly TopLevelCommand[] = [
  {
    name: "swarm",
    group: MANAGEMENT,
    description: "Manage the cluster",
    load: async () => (await import("./swarm/swarm.ts")).addSwarm,
  },
  {
    name: "node",
    group: MANAGEMENT,
    description: "Manage the cluster's nodes",
    load: async () => withAt((await import("./node/node.ts")).addNode, ["inspect", "ls", "ps"]),
  },
  {
    name: "service",
    group: MANAGEMENT,
    description: "Manage services",
    load: async () => withAt((await import("./service/service.ts")).addService, ["inspect", "ls", "ps"]),
  },
  {
    name: "route",
    group: MANAGEMENT,
    description: "Show HTTP routes and their certificates",
    load: async () => (await import("./route/route.ts")).addRoute,
  },
  {
    name: "secret",
    group: MANAGEMENT,
    description: "Manage secrets",
    load: async () => withAt((await import("./secrets/files.ts")).fileCommands("secret"), ["ls"]),
  },
  {
    name: "config",
    group: MANAGEMENT,
    description: "Manage configs",
    load: async () => withAt((await import("./secrets/files.ts")).fileCommands("config"), ["ls"]),
  },
  {
    name: "stack",
    group: MANAGEMENT,
    description: "Manage stacks deployed from Compose files",
    load: async () => withAt((await import("./stack/stack.ts")).addStack, ["ls", "ps", "services"]),
  },
  {
    name: "user",
    group: MANAGEMENT,
    description: "Manage users and their credentials",
    load: async () => (await import("./user/user.ts")).addUser,
  },
  {
    name: "sso",
    group: MANAGEMENT,
    description: "Manage single sign-on",
    load: async () => (await import("./user/sso.ts")).addSso,
  },
  {
    name: "alert",
    group: MANAGEMENT,
    description: "Show the cluster's alerts",
    load: async () => (await import("./system/alert.ts")).addAlert,
  },
  {
    name: "operation",
    group: MANAGEMENT,
    description: "Manage long operations, such as deploys, drains and moves",
    load: async () => (await import("./operation.ts")).addOperation,
  },
  {
    name: "capsule",
    group: MANAGEMENT,
    description: "Inspect the records of exited tasks",
    load: async () => (await import("./capsule/capsule.ts")).addCapsule,
  },
  {
    name: "network",
    group: MANAGEMENT,
    description: "Manage networks",
    load: async () => withAt((await import("./network/network.ts")).addNetwork, ["ls"]),
  },
  {
    name: "volume",
    group: MANAGEMENT,
    description: "Manage this node's volumes",
    load: async () => (await import("./volume/volume.ts")).addVolume,
  },
  {
    name: "trash",
    group: MANAGEMENT,
    description: "Restore removed stacks, volumes and backups",
    load: async () => (await import("./trash.ts")).addTrash,
  },
  {
    name: "image",
    group: MANAGEMENT,
    description: "Manage this node's images",
    load: async () => (await import("./image/image.ts")).addImage,
  },
  {
    name: "builder",
    group: MANAGEMENT,
    description: "Manage builds",
    load: async () => (await import("./build/builder.ts")).addBuilder,
  },
  {
    name: "context",
    group: MANAGEMENT,
    description: "Manage connections to remote clusters",
    load: async () => (await import("./contexts/context.ts")).addContext,
  },
  {
    name: "migrate",
    group: MANAGEMENT,
    description: "Take over a Docker Swarm on the same hosts",
    load: async () => (await import("./migrate.ts")).addMigrate,
  },
  {
    name: "up",
    description: "Deploy the Compose project in this directory to the cluster",
    load: async () => (await import("./stack/up.ts")).addUp,
  },
  {
    name: "down",
    description: "Remove a Compose project from the cluster, except for its volumes",
    load: async () => (await import("./stack/up.ts")).addDown,
  },
  {
    name: "status",
    description: "Show what needs attention, and the state of stacks, volumes and nodes",
    load: async () => (await import("./status/status.ts")).addStatus,
  },
  {
    name: "releases",
    description: "List a stack's releases",
    load: async () => (await import("./stack/releases.ts")).addReleases,
  },
  {
    name: "env",
    description: "Manage the stored variables of a stack",
    load: async () => (await import("./stack/env.ts")).addEnv,
  },
  {
    name: "rollback",
    description: "Return a stack to an earlier release",
    load: async () => (await import("./stack/rollback.ts")).addRollback,
  },
  ...SHORT_FORMS,
  {
    name: "login",
    description: "Authenticate to a registry",
    load: async () => (await import("./registry/login.ts")).addLogin,
  },
  {
    name: "logout",
    description: "Log out from a registry",
    load: async () => (await import("./registry/logout.ts")).addLogout,
  },
  {
    name: "search",
    description: "Search Docker Hub for images",
    load: async () => (await import("./registry/search.ts")).addSearch,
  },
  {
    name: "container",
    group: MANAGEMENT,
    description: "Manage this node's containers",
    load: async () => (await import("./container/container.ts")).loadContainer(),
  },
  {
    name: "inspect",
    description: "Display detailed information on objects of any kind",
    load: async () => (await import("./container/inspect.ts")).addInspect,
  },
  {
    name: "why",
    description: "Explain where a task or service runs, or why it does not",
    load: async () => withAt((await import("./why.ts")).addWhy),
  },
  {
    name: "whatif",
    description: "Predict what happens if nodes fail",
    load: async () => (await import("./whatif.ts")).addWhatIf,
  },
  {
    name: "port-forward",
    description: "Forward local ports to a task on any node",
    load: async () => (await import("./port-forward.ts")).addPortForward,
  },
  {
    name: "dashboard",
    description: "Open the web dashboard",
    load: async () => (await import("./dashboard/dashboard.ts")).addDashboard,
  },
  {
    name: "audit",
    description: "Show who changed what, signed in, entered a container or was denied",
    load: async () => (await import("./system/audit.ts")).addAudit,
  },
  {
    name: "info",
    description: "Display information about this node and its cluster",
    load: async () => (await import("./system/info.ts")).addInfo,
  },
  {
    name: "system",
    group: MANAGEMENT,
    description: "Manage disk space, events and backups",
    load: async () => (await import("./system/system.ts")).addSystem,
  },
  {
    name: "version",
    description: "Show the CLI and daemon versions",
    load: async () => (await import("./system/version.ts")).addVersion,
  },
  {
    name: "completion",
    group: MANAGEMENT,
    description: "Generate the autocompletion script for a shell",
    load: async () => (await import("./completion/completion.ts")).addCompletion,
  },
  {
    name: "doctor",
    description: "Check that this host can run containers, or list the cluster's risks",
    load: async () => (await import("./doctor/doctor.ts")).addDoctor,
  },
  {
    name: "lab",
    group: MANAGEMENT,
    description: "Run a test cluster on this host",
    load: async () => (await import("./lab/lab.ts")).addLab,
  },
];

/** The top-level commands have no flags or subcommands until they are loaded. If `first` names one, the others are omitted. */
export function createProgram(first?: string): Command {
  const program = new Command("tsswarm");
  program
    .description("Run containers on a cluster of hosts")
    .version(`tsswarm version ${VERSION}`, "-v, --version", "Print version information and quit")
    .option("-H, --host <string>", "Daemon to connect to: unix:///PATH, ssh://USER@HOST or tcp://HOST:PORT")
    .option("-c, --context <context>", "Context to connect with (overrides TSSWARM_HOST and the current context)")
    .option("--node <node>", "Send the command to this node, through a manager")
    .option("--tlsverify", "Use TLS and verify the remote")
    .option("--tlscacert <string>", "Trust certs signed only by this CA (default ~/.docker/ca.pem)")
    .option("--tlscert <string>", "Path to TLS certificate file (default ~/.docker/cert.pem)")
    .option("--tlskey <string>", "Path to TLS key file (default ~/.docker/key.pem)")
    .enablePositionalOptions()
    .helpOption(false)
    .helpCommand(false)
    .exitOverride();
  const named = TOP_LEVEL_COMMANDS.filter(({ name }) => name === first);
  for (const { name, description, group } of named.length > 0 ? named : TOP_LEVEL_COMMANDS) {
    const command = program.command(name).description(description);
    if (group !== undefined) command.helpGroup(group);
  }
  return program;
}
