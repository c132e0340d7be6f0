// A Maelstrom echo node that answers from a timer, and tells its neighbour a random number and the time.
const send = (src, dest, body) => console.log(JSON.stringify({ src, dest, body }));
require("node:readline")
  .createInterface({ input: process.stdin })
  .on("line", (line) => {
    const { src, dest, body } = JSON.parse(line);
    if (body.type === "noise") return;
    const reply = { type: `${body.type}_ok`, in_reply_to: body.msg_id, echo: body.echo };
    setTimeout(() => send(dest, src, reply), 10 * Math.random());
    send(dest, "n0", { type: "noise", values: [Math.random(), Date.now(), process.pid] });
  });
