//! Runs one replica.

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, folder, replicas @ ..] = &arguments[..] else { return Err(USAGE.into()) };
    if replicas.is_empty() {
        return Err(USAGE.into());
    }
    std::fs::create_dir_all(folder)?;
    Ok(my_service::serve(address, folder.into(), replicas.into()).await?)
}

const USAGE: &str = "usage: gossip ADDRESS FOLDER ADDRESS_OF_EACH_REPLICA...";
