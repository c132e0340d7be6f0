// The lab's responses about a simulated host: its output, and its processes, sockets and files.

export interface OutputLine {
  /** The event that has this line. Many lines can share one. */
  event: string;
  t: number;
  /** The host, or 0 for the run as a whole. */
  peer: number;
  kind: "output" | "fault" | "violation" | "health";
  text: string;
}

export interface OutputPage {
  lines: OutputLine[];
  /** Whether further lines have been recorded. */
  more: boolean;
  /** Whether the recording has ended. */
  ended: boolean;
  /** What the recording lacks. */
  notes: string[];
}

export interface Process {
  pid: number;
  parent: number;
  command: string;
  threads: { tid: number; call: string | null }[];
  threads_more: number;
}

export interface Socket {
  protocol: string;
  state: string;
  local: string;
  remote: string | null;
  unread: number;
  unacknowledged: number;
}

export interface HostFile {
  path: string;
  /** Null if it has been removed, but a power cut can bring it back. */
  size: number | null;
  /** Null if a power cut can remove it. */
  durable_size: number | null;
  /** The first ranges that have been written and not synced. */
  unsynced: { start: number; end: number }[];
  /** The bytes in all such ranges. */
  unsynced_bytes: number;
}

export interface HostState {
  t: number;
  is_up: boolean;
  processes: Process[];
  processes_more: number;
  sockets: Socket[];
  sockets_more: number;
  /** Those that a power cut can change come first. */
  files: HostFile[];
  files_more: number;
}
