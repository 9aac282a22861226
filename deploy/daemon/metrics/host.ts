// Node-level metrics: CPUs, memory, disk, published ports, images and the daemon process.

import { readdir, stat } from "node:fs/promises";
import type { AgentComponents, HostSample, PortSample } from "../../../agent/index.ts";
import { type MetricFamily, type MetricPoint, counter, gauge } from "../../../proto/model/monitoring/metrics.ts";
import { VERSION } from "../../version.ts";

export function hostFamilies(host: HostSample): MetricFamily[] {
  return [
    gauge("machine_cpu_cores", "Logical CPUs.", host.cpus),
    gauge("machine_memory_bytes", "Memory installed.", host.memoryBytes),
    counter("tsswarm_machine_cpu_seconds_total", "Busy time of all CPUs.", host.cpuUs / 1e6),
    gauge("tsswarm_machine_memory_used_bytes", "Memory in use (total minus available).", host.memoryUsedBytes),
    gauge("tsswarm_disk_size_bytes", "Size of the state directory's file system.", host.diskBytes),
    gauge("tsswarm_disk_used_bytes", "Used space on the state directory's file system.", host.diskUsedBytes),
  ];
}

export function portFamilies(ports: readonly PortSample[]): MetricFamily[] {
  const each = (key: "connections" | "receivedBytes" | "sentBytes"): MetricPoint[] =>
    ports.map((port) => ({
      labels: { port: String(port.port), protocol: port.protocol, service: port.serviceName },
      value: port[key],
    }));
  return [
    counter("tsswarm_port_connections_total", "Connections opened to a published port.", each("connections")),
    counter(
      "tsswarm_port_receive_bytes_total",
      "Bytes received from clients of a published port.",
      each("receivedBytes"),
    ),
    counter("tsswarm_port_transmit_bytes_total", "Bytes sent to clients of a published port.", each("sentBytes")),
  ];
}

export async function imageFamilies(store: AgentComponents["images"]): Promise<MetricFamily[]> {
  const { images, reclaimableBytes, sizeBytes } = await store.usage();
  return [
    gauge("tsswarm_images", "Images on this node.", images.length),
    gauge("tsswarm_images_size_bytes", "Disk space used by images.", sizeBytes),
    gauge("tsswarm_images_reclaimable_bytes", "Disk space used by images that no container uses.", reclaimableBytes),
  ];
}

export async function processFamilies(): Promise<MetricFamily[]> {
  const { system, user } = process.cpuUsage();
  // Since Linux 6.2 the directory's size is the number of descriptors. Listing thousands takes milliseconds.
  const files = (await stat("/proc/self/fd")).size || (await readdir("/proc/self/fd")).length;
  return [
    gauge("tsswarm_build_info", "The daemon's version.", [{ labels: { version: VERSION }, value: 1 }]),
    counter("process_cpu_seconds_total", "CPU time of the daemon.", (user + system) / 1e6),
    gauge("process_resident_memory_bytes", "Resident memory of the daemon.", process.memoryUsage.rss()),
    gauge("process_open_fds", "Open file descriptors of the daemon.", files),
    gauge(
      "process_start_time_seconds",
      "Start time of the daemon, in seconds since the Unix epoch.",
      Math.floor(performance.timeOrigin / 1000),
    ),
  ];
}
