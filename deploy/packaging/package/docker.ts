// Builds the directory tree of tsswarm-docker, the optional Debian package that provides Docker's command and socket.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../version.ts";
import { SBOM_FILE_NAME, formatSbom } from "../sbom.ts";
import { ROOT } from "../target.ts";
import { MAINTAINER, writeMaintainerScripts } from "./debian.ts";
import { writeFile } from "./tree.ts";

/** The link is relative, so that it also resolves in a container that mounts /run. */
const TMPFILES = "L /run/docker.sock - - - - tsswarm/docker.sock\n";

const CONTROL = `Package: tsswarm-docker
Version: ${VERSION}
Architecture: all
Maintainer: ${MAINTAINER}
Depends: tsswarm (>= ${VERSION})
Conflicts: docker.io, docker-cli, docker-ce, docker-ce-cli, moby-engine, moby-cli, podman-docker
Section: admin
Priority: optional
Description: docker command and socket for tsswarm
 Installs a docker command that runs tsswarm, and links /var/run/docker.sock to
 tsswarm's Docker API, for scripts and tools that expect Docker on this host.
`;

/** Writes the tree for dpkg-deb and returns the package's file name. */
export function writeDockerTree(root: string): { readonly name: string } {
  writeFile(join(root, "usr/bin/docker"), readFileSync(join(import.meta.dirname, "docker/docker.sh"), "utf8"), 0o755);
  writeFile(join(root, "usr/lib/tmpfiles.d/tsswarm-docker.conf"), TMPFILES);
  writeFile(join(root, "usr/share/doc/tsswarm-docker/copyright"), readFileSync(join(ROOT, "LICENSE"), "utf8"));
  writeFile(join(root, "usr/share/doc/tsswarm-docker", SBOM_FILE_NAME), formatSbom("tsswarm-docker", []));
  writeFile(join(root, "DEBIAN/control"), CONTROL);
  writeMaintainerScripts(root, "docker/debian");
  return { name: `tsswarm-docker_${VERSION}_all.deb` };
}
