//! An application on etcd: a counter that many processes increment.

use etcd_client::{Client, Compare, CompareOp, Result, Txn, TxnOp};

const KEY: &str = "count";

/// Increments the counter, and returns the number that nobody else gets.
pub async fn increment(etcd: &Client) -> Result<u64> {
    let mut kv = etcd.kv_client();
    let exists = Txn::new().when([Compare::value(KEY, CompareOp::Greater, "")]);
    kv.txn(exists.or_else([TxnOp::put(KEY, "0", None)])).await?;
    loop {
        let count = read(etcd).await?;
        let unchanged = Compare::value(KEY, CompareOp::Equal, count.to_string());
        let put = TxnOp::put(KEY, (count + 1).to_string(), None);
        if kv
            .txn(Txn::new().when([unchanged]).and_then([put]))
            .await?
            .succeeded()
        {
            return Ok(count + 1);
        }
    }
}

/// Does the same in a simpler way, which is wrong: between the two requests somebody else may write.
pub async fn increment_simply(etcd: &Client) -> Result<u64> {
    let count = read(etcd).await?;
    etcd.kv_client()
        .put(KEY, (count + 1).to_string(), None)
        .await?;
    Ok(count + 1)
}

async fn read(etcd: &Client) -> Result<u64> {
    let found = etcd.kv_client().get(KEY, None).await?;
    let count = found
        .kvs()
        .first()
        .map(|entry| String::from_utf8_lossy(entry.value()).parse());
    Ok(count.and_then(std::result::Result::ok).unwrap_or_default())
}

#[cfg(all(test, madsim))]
mod tests {
    use etcd_client::SimServer;
    use tribunal::Spec;
    use tribunal::asynchronous::{self, Failed, SimulateAsync};
    use tribunal::simulate_async;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Increment;

    /// Each increment returns the next number.
    #[derive(Clone, Default, PartialEq, Eq, Hash)]
    struct Counter(u64);

    impl Spec for Counter {
        type Op = Increment;
        type Ret = u64;

        fn apply(&mut self, _: &Increment) -> u64 {
            self.0 += 1;
            self.0
        }
    }

    async fn call(client: asynchronous::Client, simply: bool) -> std::result::Result<u64, Failed> {
        let etcd = Client::connect([format!("{}:2379", client.node())], None).await?;
        Ok(match simply {
            true => increment_simply(&etcd).await?,
            false => increment(&etcd).await?,
        })
    }

    /// madsim's etcd is in memory, so it may pause, and packets may be lost, but it must not crash.
    fn simulate(simply: bool) -> SimulateAsync<Counter> {
        simulate_async()
            .nodes(1, |node| {
                SimServer::builder().serve((node.ip(), 2379).into())
            })
            .clients(5, move |client, _| call(client, simply))
            .workload(|_| Increment)
            .operations(40)
            .faults("packet,pause")
    }

    #[test]
    fn nobody_gets_a_number_twice() {
        simulate(false).assert_valid();
    }

    #[test]
    #[should_panic(expected = "not linearizable")]
    fn a_lost_update_is_found_out() {
        simulate(true).assert_valid();
    }
}
