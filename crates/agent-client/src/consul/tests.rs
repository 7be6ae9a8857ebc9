use super::*;

#[test]
fn options_have_the_values_of_the_environment() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), " from-file\n").unwrap();
    let path = file.path().to_str().unwrap();
    let check = |variables: &[(&str, &str)], expect: &str| {
        let value = |name: &str| {
            let (_, value) = variables.iter().find(|(variable, _)| *variable == name)?;
            Some(value.into())
        };
        let options = options(&value);
        let shown = options.map_or_else(|error| error.to_string(), |options| options.summary());
        assert_eq!(shown, expect, "{variables:?}");
    };
    check(&[], "127.0.0.1:8500");
    check(&[("CONSUL_HTTP_ADDR", ""), ("CONSUL_HTTP_SSL_VERIFY", "true")], "127.0.0.1:8500");
    check(&[("CONSUL_HTTP_ADDR", "unix:///a"), ("CONSUL_HTTP_TOKEN", "t")], "unix:///a token=t");
    check(&[("CONSUL_HTTP_AUTH", "a:b:c")], "127.0.0.1:8500 auth=a:b:c");
    check(&[("CONSUL_HTTP_AUTH", "a")], "127.0.0.1:8500 auth=a:");
    let both = [("CONSUL_HTTP_TOKEN", "t"), ("CONSUL_HTTP_TOKEN_FILE", path)];
    check(&both, "127.0.0.1:8500 token=from-file");
    let tls = [
        ("CONSUL_HTTP_SSL", "1"),
        ("CONSUL_HTTP_SSL_VERIFY", "false"),
        ("CONSUL_CACERT", "ca"),
        ("CONSUL_CAPATH", "cas"),
        ("CONSUL_CLIENT_CERT", "cert"),
        ("CONSUL_CLIENT_KEY", "key"),
        ("CONSUL_TLS_SERVER_NAME", "name"),
    ];
    check(&tls, "127.0.0.1:8500 tls skip_verify ca=ca cas=cas cert=cert key=key name=name");
    check(&[("CONSUL_TLS_SERVER_NAME", "name:8501")], "127.0.0.1:8500 name=name");
    check(&[("CONSUL_HTTP_SSL", "yes")], "CONSUL_HTTP_SSL is invalid: expected true or false");
}
