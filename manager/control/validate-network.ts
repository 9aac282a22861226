// Whether a network may be what its spec asks. Pure: answers nothing, throws InvalidArgument that names the field. It knows no store;
// what other networks and nodes have is looked at where the network is written.

import { type IpamConfig, NetworkSpec } from "../../proto/gen/specs.ts";
import { ipamFault, mtuFault } from "../../proto/model/ipam.ts";
import {
  BRIDGE_DRIVER,
  DATAPATHS,
  DATAPATH_OPTION,
  MACVLAN_DRIVER,
  MTU_OPTION,
  OVERLAY_DRIVER,
  PARENT_OPTION,
  PREDEFINED_NETWORKS,
} from "../../proto/model/network-driver.ts";
import { type Field, checkList, checkMap, checkUnique, invalid, refused } from "./validate.ts";
import { checkLabels, checkName } from "./validate-names.ts";
import { SPEC_BYTES_MAX } from "./validate-service.ts";

const ENCRYPTED_OPTION = "encrypted";
const DRIVERS: readonly string[] = [OVERLAY_DRIVER, BRIDGE_DRIVER, MACVLAN_DRIVER];
/** Of a driver, beside the MTU. */
const MORE_OPTIONS: ReadonlyMap<string, string> = new Map([
  [OVERLAY_DRIVER, DATAPATH_OPTION],
  [MACVLAN_DRIVER, PARENT_OPTION],
]);

/** Throws InvalidArgument for the first thing in the spec that cannot be. */
export function validateNetworkSpec(spec: NetworkSpec): void {
  checkName({ path: "name", value: spec.name });
  if (PREDEFINED_NETWORKS.includes(spec.name))
    throw refused("name", `operation is not permitted on predefined ${spec.name} network: take another name`);
  checkLabels({ path: "labels", value: spec.labels });
  checkDriver({ path: "driver", value: spec.driver });
  checkOptions({ path: "options", value: spec.options }, spec);
  checkParent(spec);
  checkList({ path: "ipam", value: spec.ipam }, 2, (config) => checkIpam(config, spec));
  checkUnique(
    { path: "ipam", value: spec.ipam },
    ({ subnet }) => (subnet.includes(":") ? "IPv6" : "IPv4"),
    (family) => `a network has one ${family} subnet: take one that is large enough`,
  );
  const bytes = NetworkSpec.encode(spec).finish().byteLength;
  if (bytes > SPEC_BYTES_MAX)
    throw refused("", `the network's spec takes ${bytes} bytes; ${SPEC_BYTES_MAX} are allowed: shorten its labels`);
}

/** The MTU that the options ask for; 0: none. */
export function mtuOf({ options }: NetworkSpec): number {
  return Number(options[MTU_OPTION] ?? 0);
}

function checkDriver(driver: Field<string>): void {
  const { value } = driver;
  if (DRIVERS.includes(value)) return;
  if (value === "host" || value === "null" || value === "none")
    throw invalid(
      driver,
      `only one instance of "${value}" network is allowed, and it is there: use --network ${value === "host" ? value : "none"}`,
    );
  throw invalid(driver, `there is no such driver: there are ${DRIVERS.join(", ")}`);
}

/** A macvlan network is on a device, and has the addresses of the network that the device is in. */
function checkParent({ driver, ipam, options }: NetworkSpec): void {
  if (driver !== MACVLAN_DRIVER) return;
  const value = options[PARENT_OPTION] ?? "";
  const field = { path: `options[${PARENT_OPTION}]`, value };
  if (!/^[^\s/]{1,15}$/.test(value))
    throw invalid(field, "a macvlan network needs the name of a device of its nodes, such as --opt parent=eth0");
  if (!ipam.some(({ subnet }) => !subnet.includes(":")))
    throw refused(
      "ipam",
      "a macvlan network has the addresses of the network that its device is in: give its --subnet, and an --ip-range that nobody else has",
    );
}

function checkOptions(options: Field<Readonly<Record<string, string>>>, { driver, ipv6 }: NetworkSpec): void {
  checkMap(options, { max: 16, valueMax: 256 });
  for (const [key, value] of Object.entries(options.value)) {
    const field = { path: `${options.path}[${key}]`, value };
    if (key === ENCRYPTED_OPTION)
      throw refused(
        field.path,
        "encrypted networks are not supported: they need WireGuard between the nodes, which is not built in yet; leave --opt encrypted out, or encrypt below (a VPN between the nodes) or above (TLS)",
      );
    if (key === PARENT_OPTION && driver === MACVLAN_DRIVER) continue;
    if (key === DATAPATH_OPTION && driver === OVERLAY_DRIVER) {
      checkDatapath(field, ipv6);
      continue;
    }
    if (key !== MTU_OPTION) {
      const more = MORE_OPTIONS.get(driver);
      const known = more === undefined ? `is ${MTU_OPTION}` : `are ${MTU_OPTION} and ${more}`;
      throw refused(field.path, `option ${JSON.stringify(key)} is not known: there ${known}`);
    }
    const fault = mtuFault(value, { ipv6 });
    if (fault !== undefined) throw invalid(field, fault);
  }
}

function checkDatapath(field: Field<string>, ipv6: boolean): void {
  if (!DATAPATHS.some((each) => each === field.value))
    throw invalid(field, `there is no such way from node to node: there are ${DATAPATHS.join(" and ")}`);
  if (ipv6 && field.value === "direct")
    throw refused(field.path, "networks without encapsulation are of IPv4: leave --ipv6 or --opt tsswarm.datapath out");
}

function checkIpam({ path, value: config }: Field<IpamConfig>, { ipv6 }: NetworkSpec): void {
  if (config.subnet === "")
    throw refused(`${path}.subnet`, "every ip-range or gateway must have a corresponding subnet");
  const fault = ipamFault(config, { ipv6 });
  if (fault !== undefined) throw invalid({ path: `${path}.${fault.field}`, value: fault.value }, fault.expected);
}
