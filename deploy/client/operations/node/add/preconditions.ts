// Decides whether a host can be added, before anything on it changes. Pure.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { VERSION, releaseOfVersion } from "../../../../../proto/model/levels.ts";
import { checkSupported } from "../../../../../proto/model/supported.ts";
import type { HostState } from "./host-state.ts";
import type { PackageFile } from "../../../package-file.ts";

const FORMATS = { deb: "the Debian package", rpm: "the rpm", archive: "the tar archive" } as const;

/** Throws unless the host is in no cluster or in this one. */
export function checkMembership({ membership, stateError }: HostState, clusterId: string): void {
  const leave = 'run "tsswarm swarm leave --force" on it';
  if (stateError !== "")
    throw preconditionError(`the host has cluster state that cannot be used (${stateError}); to discard it, ${leave}`);
  if (membership !== undefined && membership.clusterId !== clusterId)
    throw preconditionError(
      `the host belongs to another cluster (${membership.clusterId}); to move it to this one, ${leave}`,
    );
}

/** Returns the package if it must be installed, or undefined if the host's installation is kept. */
export function packageToInstall(state: HostState, file: PackageFile | undefined): PackageFile | undefined {
  const { installed, membership, system } = state;
  if (system !== "Linux") throw preconditionError(`the host runs ${system}, and nodes need Linux`);
  if (file !== undefined) checkFits(state, file);
  const isKept = installed?.isFinished === true;
  const version = isKept ? installed.version : file?.version;
  if (version === undefined) {
    const what = installed === undefined ? "tsswarm is not installed" : "the installation of tsswarm is unfinished";
    throw preconditionError(`${what}; specify its ${suffixFor(state)} file with --package`);
  }
  if (membership === undefined) checkSupported("the host", releaseOfVersion(version), `install ${VERSION} on it`);
  return isKept ? undefined : file;
}

function suffixFor({ hasDnf, hasDpkg }: HostState): string {
  if (hasDpkg) return ".deb";
  return hasDnf ? ".rpm" : ".tar.gz";
}

const withoutRevision = (version: string): string => version.replace(/-\d+$/, "");

function checkFits(state: HostState, file: PackageFile): void {
  const { architecture, hasDnf, hasDpkg, installed } = state;
  if (file.architecture !== architecture)
    throw preconditionError(
      `${file.path} is for ${file.architecture}, and the host is ${architecture}; use the package for ${architecture}`,
    );
  if (
    installed !== undefined &&
    installed.version !== "" &&
    withoutRevision(installed.version) !== withoutRevision(file.version)
  ) {
    const fix = installed.isFinished
      ? "omit --package to keep it"
      : "specify that version's package to finish installing it";
    throw preconditionError(
      `tsswarm ${installed.version} is installed, and the package is ${file.version}; upgrade the host first, or ${fix}`,
    );
  }
  if (installed?.isFinished === true) return;
  if (installed?.format === "other")
    throw preconditionError(
      'the "tsswarm" command on the host does not run and is not from a package; repair or remove it',
    );
  if (installed !== undefined && installed.format !== file.format)
    throw preconditionError(
      `an installation from ${FORMATS[installed.format]} is unfinished; specify that file with --package`,
    );
  const instead = `specify the ${suffixFor(state)} file with --package`;
  if (file.format === "deb" && !hasDpkg) throw preconditionError(`the host has no dpkg; ${instead}`);
  if (file.format === "rpm" && !hasDnf) throw preconditionError(`the host has no dnf; ${instead}`);
}
