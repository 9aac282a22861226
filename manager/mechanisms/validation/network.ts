// Validates a network spec and throws InvalidArgument naming the field. It does not use the store: conflicts with other
// networks and nodes are checked when the network is written.

import { type IpamConfig, NetworkSpec } from "../../../proto/gen/specs.ts";
import { ipamProblem, mtuProblem } from "../../../proto/model/network/ipam.ts";
import {
  BRIDGE_DRIVER,
  DATAPATHS,
  DATAPATH_OPTION,
  MACVLAN_DRIVER,
  MTU_OPTION,
  OVERLAY_DRIVER,
  PARENT_OPTION,
  PREDEFINED_NETWORKS,
  isDirect,
} from "../../../proto/model/network/driver.ts";
import { hasEncryptedOption } from "../../../proto/model/network/encryption.ts";
import { missingProtection } from "../../../proto/model/network/options.ts";
import { type Field, checkList, checkMap, invalidField, fieldError } from "./fields.ts";
import { checkSpecLabels, checkName } from "./names.ts";
import { SPEC_BYTES_MAX } from "./service.ts";

const SUBNETS_MAX = 32;
const DRIVERS: readonly string[] = [OVERLAY_DRIVER, BRIDGE_DRIVER, MACVLAN_DRIVER];

/** Throws InvalidArgument for the first invalid field. */
export function validateNetworkSpec(spec: NetworkSpec): void {
  checkName({ path: "name", value: spec.name });
  if (PREDEFINED_NETWORKS.includes(spec.name))
    throw fieldError("name", `operation is not permitted on predefined ${spec.name} network: choose another name`);
  checkSpecLabels({ path: "labels", value: spec.labels });
  checkDriver({ path: "driver", value: spec.driver });
  checkOptions({ path: "options", value: spec.options }, spec);
  checkParent(spec);
  if (isDirect(spec) && hasEncryptedOption(spec))
    throw fieldError(
      "options",
      "the direct datapath cannot be encrypted: omit --opt encrypted or --opt tsswarm.datapath",
    );
  checkList({ path: "ipam", value: spec.ipam }, SUBNETS_MAX, (config) => checkIpam(config, spec));
  const bytes = NetworkSpec.encode(spec).finish().byteLength;
  if (bytes > SPEC_BYTES_MAX)
    throw fieldError("", `the network spec is ${bytes} bytes; the maximum is ${SPEC_BYTES_MAX}: shorten its labels`);
}

/** Returns the MTU set in the options, or 0. */
export function mtuOf({ options }: NetworkSpec): number {
  return Number(options[MTU_OPTION] ?? 0);
}

function checkDriver(driver: Field<string>): void {
  const { value } = driver;
  if (DRIVERS.includes(value)) return;
  if (value === "host" || value === "null" || value === "none")
    throw invalidField(
      driver,
      `only one instance of "${value}" network is allowed: use --network ${value === "host" ? value : "none"}`,
    );
  throw invalidField(driver, `the supported drivers are ${DRIVERS.join(", ")}`);
}

/** A macvlan network needs a parent interface and the subnet of that interface's LAN. */
function checkParent({ driver, ipam, options }: NetworkSpec): void {
  if (driver !== MACVLAN_DRIVER) return;
  const value = options[PARENT_OPTION] ?? "";
  const field = { path: `options[${PARENT_OPTION}]`, value };
  if (!/^[^\s/]{1,15}$/.test(value))
    throw invalidField(field, "a macvlan network needs a parent interface on its nodes, such as --opt parent=eth0");
  if (!ipam.some(({ subnet }) => !subnet.includes(":")))
    throw fieldError(
      "ipam",
      "a macvlan network uses the addresses of its parent interface's network: specify that --subnet, and an --ip-range that nothing else uses",
    );
}

function checkOptions(options: Field<Readonly<Record<string, string>>>, { driver, ipv6 }: NetworkSpec): void {
  checkMap(options, { max: 64, valueMax: 4_096 });
  for (const [key, value] of Object.entries(options.value)) {
    const field = { path: `${options.path}[${key}]`, value };
    const missing = missingProtection(driver, [key, value]);
    if (missing !== undefined) throw fieldError(field.path, missing);
    if (key === DATAPATH_OPTION && driver === OVERLAY_DRIVER) checkDatapath(field, ipv6);
    // As in Docker, 0 selects the default.
    const fault = key === MTU_OPTION && value !== "0" ? mtuProblem(value, { ipv6 }) : undefined;
    if (fault !== undefined) throw invalidField(field, fault);
  }
}

function checkDatapath(field: Field<string>, ipv6: boolean): void {
  if (!DATAPATHS.some((each) => each === field.value))
    throw invalidField(field, `the supported datapaths are ${DATAPATHS.join(" and ")}`);
  if (ipv6 && field.value === "direct")
    throw fieldError(field.path, "the direct datapath supports only IPv4: omit --ipv6 or --opt tsswarm.datapath");
}

function checkIpam({ path, value: config }: Field<IpamConfig>, { ipv6 }: NetworkSpec): void {
  if (config.subnet === "")
    throw fieldError(`${path}.subnet`, "every ip-range or gateway must have a corresponding subnet");
  const fault = ipamProblem(config, { ipv6 });
  if (fault !== undefined) throw invalidField({ path: `${path}.${fault.field}`, value: fault.value }, fault.expected);
}
