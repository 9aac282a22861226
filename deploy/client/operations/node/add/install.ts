// Uploads and installs the package, starts the daemon and runs `doctor`. Each script can be repeated from any state.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { type WarningText, asWarning, labeled } from "../../../../../proto/base/warning.ts";
import { INSTALL_COMMANDS } from "../../../../install-commands.ts";
import { type HostState, readHostState } from "./host-state.ts";
import type { PackageFile, PackageFormat } from "../../../package-file.ts";
import type { RemoteHost } from "./remote-host.ts";

/**
 * Not in /tmp, where another user could create the directory first, and which may be mounted noexec. The name is fixed
 * so that the next run removes what an interrupted one left.
 */
const WORK_DIR = "/var/cache/tsswarm-node-add";
const UPLOAD_MS = 1_800_000;
const INSTALL_MS = 900_000;
/** Longer than the unit's start timeout of ten minutes, so that systemd reports the failure. */
const START_MS = 660_000;
const DOCTOR_MS = 180_000;

const UPLOAD = `
trap 'rm -rf ${WORK_DIR}' EXIT
rm -rf ${WORK_DIR} && mkdir -p ${WORK_DIR} && cat > ${WORK_DIR}/package || exit 1
echo "$1  ${WORK_DIR}/package" | sha256sum -c > /dev/null 2>&1 || { echo "the checksum of the uploaded file is wrong" >&2; exit 1; }
trap - EXIT
`;

/** Writing to a lost connection would kill the installer halfway, so its output goes to the file `log`. */
const installScript = (format: PackageFormat): string => `
install_package() {${INSTALL_COMMANDS[format]}
}
cd ${WORK_DIR} || exit 1
install_package
status=$?
log=$(tail -n 60 log)
cd / && rm -rf ${WORK_DIR}
[ $status = 0 ] || printf '%s' "$log" >&2
exit $status
`;

const START = `
if [ ! -d /run/systemd/system ]; then
  echo 'systemd is not running' >&2
  exit 1
fi
systemctl daemon-reload && systemctl --quiet enable --now tsswarmd && tsswarm info > /dev/null
`;

export async function upload(host: RemoteHost, { content, sha256 }: PackageFile): Promise<void> {
  const fix = "check the connection and the free space in /var/cache";
  await host.must(UPLOAD, { args: [sha256], input: content, timeoutMs: UPLOAD_MS, fix });
}

export async function install(host: RemoteHost, { format }: PackageFile): Promise<void> {
  await host.must(installScript(format), { timeoutMs: INSTALL_MS, fix: "correct what the installer reports" });
}

/** Returns the host's state once its daemon responds. */
export async function startDaemon(host: RemoteHost): Promise<HostState> {
  const fix = 'see "journalctl -u tsswarmd" on the host, or start tsswarmd yourself';
  await host.must(START, { timeoutMs: START_MS, fix });
  return readHostState(host);
}

/** Returns the warnings. Throws if the host cannot run containers. */
export async function runDoctor(host: RemoteHost): Promise<readonly WarningText[]> {
  const { code, stderr, stdout } = await host.run("tsswarm doctor", { timeoutMs: DOCTOR_MS });
  const checks = (verdict: string): readonly WarningText[] =>
    stdout
      .split("\n")
      .filter((line) => line.startsWith(`${verdict} `))
      .map((line) => asWarning("node-trouble", line.slice(verdict.length).trim().replace(/ {2,}/, ": ")));
  if (code === 0) return checks("without");
  const warnings = checks("without").map((check) => labeled(check));
  const problems = [...checks("MISSING"), ...warnings, stderr].join("\n").trim();
  throw preconditionError(`fix these problems, which "tsswarm doctor" found on the host:\n${problems}`);
}
