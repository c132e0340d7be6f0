const fs = require("node:fs/promises");

require("node:http")
  .createServer(async (request, response) => {
    if (request.method === "GET") {
      const lines = (await fs.readFile("items", "utf8")).matchAll(/<(\d+)>/g);
      return response.end(JSON.stringify([...lines].map((line) => Number(line[1]))));
    }
    const file = await fs.open("items", "a");
    await file.write(`<${request.url.slice(1)}>\n`);
    await file.sync();
    await file.close();
    response.end();
  })
  .listen(8080);
