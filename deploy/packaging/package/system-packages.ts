// Describes the packages for apt and dnf: tsswarm, and the optional tsswarm-docker with Docker's command and socket.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../version.ts";
import { SBOM_FILE_NAME, formatSbom } from "../sbom.ts";
import { ROOT } from "../target.ts";
import { LICENSES_FILE_NAME } from "./licenses.ts";
import { type PackageOptions, installPaths, readScript, writeFile, writeInstallTree } from "./tree.ts";

interface FormatDetails {
  /** Lines of the control file or the spec file. */
  readonly relations: readonly string[];
  /** Paths relative to this directory, by the format's name for the script. */
  readonly scripts: Readonly<Record<string, string>>;
}

export interface SystemPackage {
  readonly name: string;
  readonly summary: string;
  readonly description: readonly string[];
  readonly hasBinaries: boolean;
  readonly deb: FormatDetails;
  readonly rpm: FormatDetails;
  writeTree(root: string, format: "deb" | "rpm", options: PackageOptions): void;
}

const scriptsIn = (dir: string, names: readonly string[]): FormatDetails["scripts"] =>
  Object.fromEntries(names.map((name) => [name, join(dir, name)]));

/** The dependencies are the pinned Node's libraries, and the tools that the daemon, `doctor` and the scripts run. */
export const TSSWARM: SystemPackage = {
  name: "tsswarm",
  summary: "container cluster manager",
  description: [
    "Runs containers on a cluster of hosts, with the commands, flags and output of",
    "Docker Swarm but without Docker. A single daemon on each host stores the",
    "cluster state, schedules tasks and runs containers.",
  ],
  hasBinaries: true,
  deb: {
    relations: [
      "Depends: libc6 (>= 2.28), libgcc-s1, libstdc++6 (>= 5.2), init-system-helpers (>= 1.54), util-linux",
      "Recommends: btrfs-progs, iproute2, kmod, nftables, openssh-client, restic, rsync, wireguard-go",
    ],
    scripts: scriptsIn("debian", ["preinst", "postinst", "prerm", "postrm"]),
  },
  rpm: {
    relations: [
      "Requires: glibc >= 2.28, libgcc, libstdc++",
      "Requires(pre,preun): coreutils, findutils, grep, sed, util-linux",
      // dnf would remove recommended packages along with tsswarm, even when preun rejects the removal of tsswarm itself.
      "Suggests: btrfs-progs, iproute, kmod, nftables, openssh-clients, restic, rsync",
    ],
    scripts: scriptsIn("rpm", ["pre", "post", "preun", "postun", "posttrans"]),
  },
  writeTree(root, format, options) {
    const paths = installPaths({ prefix: "/usr", zsh: format === "deb" ? "vendor-completions" : "site-functions" });
    writeInstallTree(root, paths, options);
    const terms = ["LICENSE", LICENSES_FILE_NAME].map((name) => readFileSync(join(root, paths.programs, name), "utf8"));
    writeFile(join(root, "usr/share/doc/tsswarm/copyright"), terms.join("\n"));
  },
};

const DOCKER_PACKAGES = "docker-cli, docker-ce, docker-ce-cli, moby-engine, moby-cli, podman-docker";
/** The link is relative, so that it also resolves in a container that mounts /run. */
const TMPFILES = "L /run/docker.sock - - - - tsswarm/docker.sock\n";

export const TSSWARM_DOCKER: SystemPackage = {
  name: "tsswarm-docker",
  summary: "docker command and socket for tsswarm",
  description: [
    "Installs a docker command that runs tsswarm, and links /var/run/docker.sock to",
    "tsswarm's Docker API, for scripts and tools that expect Docker on this host.",
  ],
  hasBinaries: false,
  deb: {
    relations: [`Depends: tsswarm (>= ${VERSION})`, `Conflicts: docker.io, ${DOCKER_PACKAGES}`],
    scripts: scriptsIn("docker", ["postinst", "postrm"]),
  },
  rpm: {
    relations: [`Requires: tsswarm >= ${VERSION}`, `Conflicts: docker, ${DOCKER_PACKAGES}`],
    scripts: { post: "docker/postinst", postun: "docker/postrm" },
  },
  writeTree(root, _format, { revision }) {
    writeFile(join(root, "usr/bin/docker"), readScript("docker/docker.sh", revision), 0o755);
    writeFile(join(root, "usr/lib/tmpfiles.d/tsswarm-docker.conf"), TMPFILES);
    writeFile(join(root, "usr/share/doc/tsswarm-docker/copyright"), readFileSync(join(ROOT, "LICENSE"), "utf8"));
    writeFile(join(root, "usr/share/doc/tsswarm-docker", SBOM_FILE_NAME), formatSbom("tsswarm-docker", []));
  },
};

export const SYSTEM_PACKAGES: readonly SystemPackage[] = [TSSWARM, TSSWARM_DOCKER];
