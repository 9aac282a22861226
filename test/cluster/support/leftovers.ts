// Finds files, processes, cgroups, mounts and interfaces that a lab's containers left on the host.

import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, readdirSync, statSync } from "node:fs";
import { type Lab, labNodePaths } from "../../../deploy/lab/lab.ts";
import { processesNaming, readIfThere } from "./processes.ts";

/** The interfaces that every cluster node has: loopback, uplink, bridge and mesh. */
const INTERFACES = ["lo", "eth0", "tsswarm0", "tsm0"];

/** Returns one line per remaining container resource. Empty when no container runs or is retained. */
export function leftovers(lab: Lab): readonly string[] {
  return lab.nodes.flatMap(({ name }) => {
    const { stateDir, runDir, netns, cgroupParent } = labNodePaths(lab.name, name);
    const interfaces = execFileSync("ip", ["-n", netns, "-o", "link"], { encoding: "utf8" }).trim().split("\n");
    return [
      ...entries(`${stateDir}/containers`),
      ...entries(`${stateDir}/engine`),
      ...entries(`${stateDir}/logs`),
      ...entries(`${stateDir}/forwarded-logs`),
      ...entries(`${runDir}/s`),
      ...cgroupsBelow(cgroupParent),
      ...interfaces
        .map((line) => /^\d+: ([^:@]+)/.exec(line)?.[1] ?? line)
        .filter((each) => !INTERFACES.includes(each))
        .map((each) => `interface ${each} of ${name}`),
      ...mountsNaming(`${stateDir}/`),
      ...processesNaming("tsswarm-shim", stateDir),
    ];
  });
}

/** The distinct lines that contain the text in any process's mount table. */
export function mountsNaming(text: string): readonly string[] {
  const lines = globSync("/proc/[0-9]*/mountinfo").flatMap((path) => readIfThere(path).split("\n"));
  return [...new Set(lines.filter((line) => line.includes(text)))].map((line) => `mount ${line}`);
}

/** The cgroups at and below that path, in every hierarchy. */
export function cgroupsBelow(parent: string): readonly string[] {
  const roots = readFileSync("/proc/self/mountinfo", "utf8")
    .split("\n")
    .filter((line) => / - cgroup2? /.test(line))
    .map((line) => line.split(" ")[4] ?? "");
  return [...new Set(roots)].flatMap((root) =>
    globSync(`${root}${parent}/**`)
      .filter((path) => path !== `${root}${parent}` && isFolder(path))
      .map((path) => `control group ${path}`),
  );
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}

function entries(folder: string): readonly string[] {
  return existsSync(folder) ? readdirSync(folder).map((name) => `file ${folder}/${name}`) : [];
}
