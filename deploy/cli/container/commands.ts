// The subcommands of `tsswarm container` that are also top-level commands, with their loaders.

import type { ShortForm } from "../command-types.ts";

/** `names` are the space-separated names under `container`. The first is also the top-level name. */
function subcommand(names: string, description: string, load: ShortForm["load"]): ShortForm {
  const all = names.split(" ");
  return { name: all[0] ?? "", is: all.map((name) => `container ${name}`), description, load };
}

export const CONTAINER_COMMANDS: readonly ShortForm[] = [
  subcommand(
    "attach",
    "Attach the standard streams to a running container",
    async () => (await import("./attach.ts")).addAttach,
  ),
  subcommand(
    "commit",
    "Create an image from a container's changes",
    async () => (await import("./commit-export.ts")).addCommit,
  ),
  subcommand(
    "cp",
    "Copy files between this host and a service, task or container",
    async () => (await import("./copy/cp.ts")).addCp,
  ),
  subcommand("create", "Create a container", async () => (await import("./create.ts")).addCreate),
  subcommand(
    "diff",
    "List the files that a container has changed",
    async () => (await import("./logs-diff.ts")).addDiff,
  ),
  subcommand(
    "exec",
    "Execute a command in a service, task or container",
    async () => (await import("../exec/exec.ts")).addExec,
  ),
  subcommand(
    "export",
    "Export a container's files as a tar archive",
    async () => (await import("./commit-export.ts")).addExport,
  ),
  subcommand("kill", "Kill one or more running containers", async () => (await import("./lifecycle.ts")).addKill),
  subcommand("logs", "Fetch the logs of a container", async () => (await import("./logs-diff.ts")).addLogs),
  subcommand(
    "pause",
    "Pause all processes of one or more containers",
    async () => (await import("./lifecycle.ts")).addPause,
  ),
  subcommand("port", "List the published ports of a container", async () => (await import("./port.ts")).addPort),
  { ...subcommand("ls list ps", "List containers", async () => (await import("./ps.ts")).addPs), name: "ps" },
  subcommand("rename", "Rename a container", async () => (await import("./lifecycle.ts")).addRename),
  subcommand("restart", "Restart one or more containers", async () => (await import("./lifecycle.ts")).addStop),
  subcommand("rm remove", "Remove one or more containers", async () => (await import("./lifecycle.ts")).addRm),
  subcommand("run", "Create and run a container on this node", async () => (await import("./run.ts")).addRun),
  subcommand("start", "Start one or more stopped containers", async () => (await import("./run.ts")).addStart),
  subcommand("stats", "Display live resource usage of containers", async () => (await import("./stats.ts")).addStats),
  subcommand("stop", "Stop one or more running containers", async () => (await import("./lifecycle.ts")).addStop),
  subcommand(
    "top",
    "Show the busiest nodes and services, or the processes of a container",
    async () => (await import("./top.ts")).addTop,
  ),
  subcommand("unpause", "Resume one or more paused containers", async () => (await import("./lifecycle.ts")).addPause),
  subcommand(
    "update",
    "Update the limits and restart policy of one or more containers",
    async () => (await import("./lifecycle.ts")).addUpdate,
  ),
  subcommand(
    "wait",
    "Wait for containers to stop and print their exit codes",
    async () => (await import("./lifecycle.ts")).addWait,
  ),
];
