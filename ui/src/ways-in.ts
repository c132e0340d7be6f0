// The ways to test a system of one's own. The README and `rumormill --help` list the same, in this order.

export interface WayIn {
  subject: string;
  /** One string literal, because a test compares this file with the README and the help. */
  command: string;
}

export const WAYS_IN: readonly WayIn[] = [
  { subject: "a server", command: "rumormill new my-db --server" },
  { subject: "a Compose file", command: "rumormill explore compose.yaml" },
  { subject: "a tokio service", command: "rumormill new register --tokio" },
  { subject: "an asyncio service", command: "rumormill explore service.py" },
  { subject: "a protocol in Rust", command: "rumormill new gossip" },
  { subject: "a protocol in Python", command: "rumormill new gossip --python" },
  { subject: "a Maelstrom node", command: "rumormill maelstrom explore -w echo --bin ./node" },
  { subject: "a Jepsen history", command: "rumormill check --model list-append history.edn" },
];
